"""Reads a Compose file with a service that is built."""

from support.composing import project_of

from workloadmanager.drafts import Choices

REGISTRY = Choices(registry="registry.example/alice")
CODE = {"Dockerfile": "FROM node\nWORKDIR /app\nCOPY --chown=node . .\n", "src/large.js": "x" * 200_000}


def compose(web, more=""):
    return f"name: shop\nservices:\n  web: {web}\n{more}"


def read_web(web, files=None, more="", **options):
    return project_of(compose(web, more), files, choices=REGISTRY, **options).services["web"]
