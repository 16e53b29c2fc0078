"""The rows of the table of states for what a farmer decides alone. The model of the rules lacks these calls."""

WAITING = ("create", "sign", "pay")
ROWS = {
    *((state, "nodes_pause", state) for state in (*WAITING, "deploy")),
    *((state, "farms_accept", "invalid") for state in WAITING),
    ("deploy", "farms_accept", "deploy"),
    ("deploy", "sign_suspend", "deploy"),
    ("deploy", "sign_resume", "deploy"),
}
