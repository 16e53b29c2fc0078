"""Deploy the compose.yaml of the current folder, give its service web more memory, move it, and delete it all.

python deploy_and_move.py SERVER USER KEY_FILE: it needs the nodes north and south, and the user's backup store vault.
"""

import sys

from workloadmanager import apps, connect

server, user, key_file = sys.argv[1:]
key = apps.read_key(key_file)

with connect(server, role=f"user:{user}", key=key) as wm:
    client = apps.Client(wm, key, on_event=print, timeout=600)

    plan = client.plan_up("compose.yaml", name="example", node="north", backup="vault")
    print(plan.summary, *plan.warnings, sep="\n")
    app = plan.apply()
    print("It runs at", *app.urls)

    client.plan_up("compose.yaml", name="example", memory={"web": "384MiB"}).apply()

    moved = client.plan_move(app, node="south").apply()
    print(f"It has moved from reservation {app.id} to {moved.id}.")

    client.plan_down(app, volumes=True).apply()  # the move has left it stopped, with its old data
    client.plan_down(moved, volumes=True, delete_data="all").apply()
