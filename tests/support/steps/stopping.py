"""An app whose services are stopped and started."""

COMPOSE = """\
services:
  web: {image: "nginx:1.27", depends_on: [db]}
  db: {image: "postgres:15", volumes: ["rows:/rows"]}
volumes: {rows: }
"""
