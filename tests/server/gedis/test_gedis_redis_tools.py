"""The tools and libraries of Redis at the server: redis-cli, redis-benchmark, redis-py, ioredis and node-redis."""

import asyncio
import json
import os
import subprocess
from urllib.parse import urlsplit

import pytest
import redis
import redis.asyncio
from support.programs import require_programs
from support.world import Clock

from ..golden.grid import NOW, GoldenFarm

PREFIX = "tfgrid.workloads.workload_manager"
GET, LIST, DELETE = (f"{PREFIX}.{name}" for name in ("reservation_get", "reservation_list", "sign_delete"))
FIRST, MISSING = '{"reservation_id":1}', '{"reservation_id":7777}'


@pytest.fixture(scope="module")
def grid():
    """A grid with one reservation in deploy, behind an open server."""
    grid = GoldenFarm(Clock(NOW))
    try:
        grid.deployed({**grid.data(), "description": "première\n🙂"})
        yield grid
    finally:
        grid.close()


@pytest.fixture
def port(grid):
    """The port of the server."""
    return str(urlsplit(grid.address).port)


@pytest.fixture
def run(tmp_path):
    """Run a program to its end: ``run("redis-cli", "PING")``. In CI it has to be there."""

    def run_one(program, *arguments, given="", **environment):
        require_programs(program)
        home = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "LC_ALL": "C.UTF-8", **environment}
        command = [program, *arguments]
        return subprocess.run(command, input=given, capture_output=True, text=True, timeout=60, check=False, env=home)

    return run_one


@pytest.fixture
def cli(run, port):
    """Run redis-cli: ``cli("PING")``."""
    return lambda *arguments, given="": run("redis-cli", "-p", port, *arguments, given=given)


@pytest.mark.process
@pytest.mark.parametrize("option", ["--json", "-3", "-2"])
def test_redis_cli_prints_a_reservation(cli, option):
    """In both versions of the protocol."""
    done = cli(option, GET, FIRST)
    assert (done.returncode, done.stderr) == (0, "")
    found = json.loads(json.loads(done.stdout) if option == "--json" else done.stdout)
    assert (found["id"], found["data_reservation"]["description"]) == (1, "première\n🙂")


@pytest.mark.process
def test_redis_cli_takes_commands_from_a_pipe(cli):
    """One to a line, quoted as in a shell, or the raw protocol, whose replies it counts."""
    lines = cli(given=f"PING hello\n{GET} '{FIRST}'\n{GET} '{MISSING}'\nINFO\n").stdout.split("\n")
    assert (lines[0], json.loads(lines[1])["id"]) == ("hello", 1)
    assert json.loads(lines[2].removeprefix("ERR "))["cat"] == "not_found"
    assert "# Server" in lines
    command = b"*2\r\n" + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in (GET.encode(), FIRST.encode()))
    assert "errors: 0, replies: 50" in cli("--pipe", given=command.decode() * 50).stdout


@pytest.mark.process
def test_redis_cli_logs_in(cli, grid):
    """By an option, with a name or without; a wrong secret warns, and the session stays what it was."""
    asked = (DELETE, f'{{"reservation_id":"{grid.deployed()}"}}')
    assert "permission" in cli(*asked).stdout
    assert "AUTH failed" in cli("-a", "wrong", "--no-auth-warning", "PING").stderr
    assert cli("--user", "operator", "-a", grid.secret, "--no-auth-warning", "PING").stdout == "PONG\n"
    assert "ERR" not in cli("-a", grid.secret, "--no-auth-warning", *asked).stdout


@pytest.mark.process
@pytest.mark.parametrize("command", [("ping",), (GET, FIRST)], ids=["ping", "reservation_get"])
def test_redis_benchmark_runs_to_its_end(run, port, command):
    """Eight connections, four commands in flight on each."""
    done = run("redis-benchmark", "-p", port, "-n", "500", "-c", "8", "-P", "4", "-q", *command)
    assert (done.returncode, "requests per second" in done.stdout) == (0, True)
    assert "Error" not in done.stdout + done.stderr


@pytest.fixture(params=[2, 3], ids=["RESP2", "RESP3"])
def url(request, port):
    """Where redis-py connects, in both versions of the protocol; the braces are for a login."""
    return f"redis://{{}}127.0.0.1:{port}?protocol={request.param}"


def test_redis_py_calls(grid, url):
    """One command, and many at once, which are answered in their order with errors in their places."""
    with redis.Redis.from_url(url.format(""), decode_responses=True) as client:
        assert client.ping() is True
        assert json.loads(client.execute_command(GET, FIRST))["id"] == 1
        with pytest.raises(redis.ResponseError, match="not_found"):
            client.execute_command(GET, MISSING)
        assert client.info()["workloadmanager_version"]
        pipeline = client.pipeline(transaction=False)
        for arguments in (FIRST, MISSING) * 50:
            pipeline.execute_command(GET, arguments)
        replies = pipeline.execute(raise_on_error=False)
        assert [isinstance(reply, redis.ResponseError) for reply in replies] == [False, True] * 50
    parts = urlsplit(grid.address)
    with redis.Redis(host=parts.hostname, port=parts.port) as client:  # says of itself what it says by default
        assert json.loads(client.execute_command(LIST, "{}"))["reservations"][0]["id"] == 1


def test_the_default_pipeline_of_redis_py_is_refused_as_a_whole(url):
    """It is a transaction. Nothing of it is stored, and the error names the way out."""
    with redis.Redis.from_url(url.format("")) as client:
        pipeline = client.pipeline()
        farm = json.dumps({"farm": {"name": "north", "threebot_id": 1}})
        pipeline.execute_command("tfgrid.directory.farms.register", farm)
        with pytest.raises(redis.ResponseError, match=r"pipeline\(transaction=False\)"):
            pipeline.execute()
        assert b"north" not in client.execute_command("tfgrid.directory.farms.list", "{}")


@pytest.mark.parametrize("user", ["operator:{}@", ":{}@", "default:{}@"])
def test_redis_py_logs_in_by_its_url(grid, url, user):
    """The secret decides what the session may do."""
    with redis.Redis.from_url(url.format(user.format(grid.secret))) as client:
        assert client.execute_command(DELETE, f'{{"reservation_id":"{grid.deployed()}"}}') is not None
    with redis.Redis.from_url(url.format(user.format("wrong"))) as client, pytest.raises(redis.RedisError):
        client.ping()


def test_redis_py_calls_from_coroutines(url):
    """Several at the same time, each with a connection of the pool."""

    async def visit():
        async with redis.asyncio.Redis.from_url(url.format("")) as client:
            return await asyncio.gather(*(client.execute_command(GET, FIRST) for _ in range(20)))

    assert [json.loads(found)["id"] for found in asyncio.run(visit())] == [1] * 20


# The libraries of Node.js

IOREDIS = """
const Redis = require("ioredis");
(async () => {
  const [port, call, first, missing] = process.argv.slice(1);
  const redis = new Redis(port);
  console.log(await redis.ping(), JSON.parse(await redis.call(call, first)).id);
  const replies = await redis.pipeline().call(call, first).call(call, missing).exec();
  console.log(replies.map(([error]) => (error ? "refused" : "answered")).join(" "));
  await redis.multi().call(call, first).exec().catch((error) => console.log(error.message));
  await redis.quit();
})();
"""

NODE_REDIS = """
const { createClient } = require("redis");
(async () => {
  const [port, call, first, missing] = process.argv.slice(1);
  for (const RESP of [2, 3]) {
    const client = await createClient({ url: `redis://127.0.0.1:${port}`, RESP }).connect();
    console.log(await client.ping(), JSON.parse(await client.sendCommand([call, first])).id);
    const many = [first, missing].map((each) => client.sendCommand([call, each]));
    console.log((await Promise.allSettled(many)).map((each) => each.status).join(" "));
    await client.multi().addCommand([call, first]).exec().catch((error) => console.log(error.message));
    await client.close();
  }
})();
"""


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """A folder with the Redis libraries of Node.js. In CI they have to be there."""
    require_programs("npm")
    folder = tmp_path_factory.mktemp("node")
    wanted = ("ioredis@6", "redis@6")
    subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", folder, *wanted], check=True)
    return str(folder / "node_modules")


@pytest.mark.long
@pytest.mark.process
@pytest.mark.parametrize(
    ("script", "output"),
    [(IOREDIS, ["PONG 1", "answered refused"]), (NODE_REDIS, ["PONG 1", "fulfilled rejected"] * 2)],
    ids=["ioredis", "node-redis"],
)
def test_the_libraries_of_node_call(run, packages, port, script, output):
    """One command, many at once, and a transaction, which is refused."""
    done = run("node", "-e", script, port, GET, FIRST, MISSING, NODE_PATH=packages)
    lines = done.stdout.splitlines()
    assert [line for line in lines if "transactions" not in line] == output, done
    assert len(lines) == len(output) * 3 // 2
