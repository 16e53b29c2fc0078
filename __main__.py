"""``python -m workloadmanager``, which is the same as the command ``workloadmanager``."""

import sys

from .cli import main

if __name__ == "__main__":
    sys.exit(main())
