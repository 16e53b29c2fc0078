"""Runs in ``jsng``, in place of its prompt. Each line of the input is code, and gets a line with its outcome."""

import json
import os
import sys
import traceback

from gevent.socket import wait_read
from jumpscale.loader import j

scope = {"j": j}
with os.fdopen(int(os.environ["ANSWERS"]), "w") as answers:
    while True:
        wait_read(sys.stdin.fileno())
        line = sys.stdin.readline()
        if not line:
            break
        try:
            exec(json.loads(line), scope)  # noqa: S102 - this is a shell
            answer = {"value": scope.pop("value", None)}
        except Exception as error:  # noqa: BLE001 - the test gets it
            traceback.print_exc()
            answer = {"error": str(error)}
        print(json.dumps(answer, default=str), file=answers, flush=True)
