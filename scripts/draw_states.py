"""Draw the diagram and the table of states in ``docs/reference/states.md`` from the table in the code.

Run it after a change of the table::

    python scripts/draw_states.py            # writes the drawing into the page
    python scripts/draw_states.py --check    # exits with 1 if the page is not up to date
"""

import sys
from collections.abc import Sequence
from pathlib import Path

from workloadmanager.rules import TABLE, NextAction

PAGE = Path(__file__).parent.parent / "docs" / "reference" / "states.md"
BEGIN = "<!-- drawn by scripts/draw_states.py: do not edit by hand -->"
END = "<!-- end of the drawing -->"


def diagram() -> str:
    """Return the transitions of the table as a state diagram for Mermaid."""
    labels: dict[tuple[str, str], list[str]] = {}
    for row in TABLE:
        if row.state is not row.target:
            label = row.condition.lower() if row.trigger == "at once" else row.trigger
            arrow = labels.setdefault(("[*]" if row.state is None else row.state.name, row.target.name), [])
            if label not in arrow:
                arrow.append(label)
    arrows = (f"    {start} --> {target} : {', '.join(words)}" for (start, target), words in labels.items())
    final = [state for state in NextAction if not any(row.state is state is not row.target for row in TABLE)]
    ends = (f"    {state.name} --> [*]" for state in final)
    return "\n".join(("```mermaid", "stateDiagram-v2", *arrows, *ends, "```"))


def table() -> str:
    """Return the table in Markdown. Rows that differ only in their state share a line."""
    lines: dict[tuple[str, str, str, str], list[str]] = {}
    for row in TABLE:
        target = "same" if row.target is row.state else row.target.name
        states = lines.setdefault((row.trigger, row.condition, target, row.besides), [])
        states.append(row.state.name if row.state is not None else "new")
    head = ("| from | event | condition | to | besides |", "| --- | --- | --- | --- | --- |")
    body = (
        f"| {', '.join(states)} | {trigger} | {condition} | {target} | {besides} |"
        for (trigger, condition, target, besides), states in lines.items()
    )
    return "\n".join((*head, *body))


def redraw(page: str) -> str:
    """Return a page with a new drawing between its markers."""
    before, begin, rest = page.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise SystemExit(f"{PAGE.name} needs the markers of the drawing:\n{BEGIN}\n{END}")
    return f"{before}{begin}\n\n{diagram()}\n\n{table()}\n\n{end}{after}"


def main(arguments: Sequence[str] = ()) -> int:
    """Write the drawing into the page, or check it; return 0 if the page is up to date."""
    page = PAGE.read_text(encoding="utf-8")
    drawn = redraw(page)
    if "--check" in arguments:
        return int(page != drawn)
    PAGE.write_text(drawn, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
