"""Words that neither the dashboard, nor the manual, nor the help may use."""

import re

SYNONYMS = re.compile(
    r"(?<!-)\b(?:web address|sealed setting|(?:more|added) room|places and prices|(?:version|disk) \d+(?![.\d])"
    r"|(?:its|no|all|empty|add a) disks?\b|(?:its|no|these|all) machines? (?:is|are|has|can|takes)\b)",
    re.IGNORECASE,
)
"""Phrases with another word for a public name, a variable, capacity, a farm, a revision, a volume or a node."""
