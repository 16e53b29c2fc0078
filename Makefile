# Everything runs in .venv, against the built and installed package: what is tested is what ships.
# Only Python 3.14 or newer, its venv module and make are needed.

# The Python of .python-version, or else the first that is new enough; make PYTHON=/path/to/python uses another one.
PYTHON ?= $(shell for name in python$$(cat .python-version) python3 python3.15 python; do \
	$$name -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null && echo $$name && break; done)
# `lowest` and `newest` run with the two ends of what the package supports.
OLDEST_PYTHON ?= python3.14
NEWEST_PYTHON ?= python3.15
VENV   := .venv
BIN    := $(VENV)/bin
# Python compiles modules when it imports them, and most of the installed ones are never imported.
PIP    := -m pip --disable-pip-version-check --quiet install --no-compile

# Let Python cache bytecode, even if the environment forbids it: tests start in half the time.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.PHONY: help demo demo-web demo-gedis shell install test lint types format stubs docs site clean
.PHONY: ci processes gevent browsers sweeps nodes trials readme
.PHONY: release machine failover threebot lowest newest
.PHONY: long-tests long-others long-nodes short-fuzz kernel bench long explore crash costs data soak fuzz mutants coverage

# It shows the targets with ## on their line.
help:
	@sed -nE -e 's/^##@ (.*)/\1/p' -e 's/^([a-z-]+):.*## */  make \1	/p' $(MAKEFILE_LIST) | expand -t 23

##@ Try it

demo: $(BIN)/python  ## install, and show the life of one reservation; root runs real containers, if podman is there
	@$(call install,)
	@$(BIN)/workloadmanager demo

demo-web: $(BIN)/python  ## install, and run a small grid with the dashboard until Ctrl-C
	@$(call install,server)
	@$(BIN)/workloadmanager demo --web

# Show the demo over gedis; the server is killed while nodes work, and restarted.
demo-gedis: $(BIN)/python
	@$(call install,server)
	@$(BIN)/workloadmanager demo --gedis

shell: $(BIN)/python  ## install, and open the shell
	@$(call install,shell)
	@$(BIN)/workloadmanager shell

##@ Change it

install: $(VENV)/tests  ## install the package, and what its tests need
	@rm -rf build *.egg-info && $(BIN)/python $(PIP) --no-deps --no-build-isolation . && rm -rf build *.egg-info

# The dependencies of the tests are installed only after a change of setup.cfg, as that takes longer than the package.
$(VENV)/tests: setup.cfg | $(BIN)/python
	@$(call install,$(TESTS)) && touch $@

test: install  ## run the quick tests; PART=web runs all tests of one folder instead
	$(TEST) $(if $(PART),tests/$(PART),-n $(MORE_WORKERS) -m "$(QUICK)") $(ARGUMENTS)

lint: install  ## ruff on all code: rules and format
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

types: install  ## mypy strict on the source, and a stricter check of the keys in revisions
	$(BIN)/mypy -p workloadmanager
	$(BIN)/python scripts/check_keys.py

format: install  ## format the code, and fix what ruff can fix
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

stubs: install  ## write the types of documents, calls, replies and signed texts, after a change of a model, a call or an option
	$(BIN)/python scripts/write_stubs.py

docs: install  ## write the generated parts of the manual: the state diagram, calls, names and commands
	$(BIN)/python scripts/draw_states.py
	$(BIN)/python scripts/write_reference.py
	$(BIN)/python scripts/write_commands.py

site: install  ## build the manual as a site with search, in .site/html; a dead link fails it
	$(BIN)/python scripts/build_site.py $(ARGUMENTS)

clean:  ## remove everything that these targets made
	rm -rf $(VENV) build dist .site *.egg-info .pytest_cache .mypy_cache .ruff_cache .hypothesis .benchmarks
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

##@ Check it; CONTRIBUTING.md lists the parts of these

ci:  ## run all that has to pass before a change lands; as root
	.ci/run

# Run the tests that start other programs: servers, PostgreSQL, and every command of the docs.
processes: install
	$(TEST) -n $(MORE_WORKERS) -m "process and not long" $(ARGUMENTS)

# Run tests of the eleven calls, of embedding and of both protocols again, under gevent.
gevent: install
	$(BIN)/python scripts/pytest_under_gevent.py -m "not long and not sweep" $(GEVENT_TESTS) $(ARGUMENTS)

# Run the tests of the dashboard and of the manual's site in Chromium.
browsers: install
	$(TEST) -m "browser and not long" tests/server/dashboard tests/docs $(ARGUMENTS)

# Run the tests that go through many cases, or through long scenarios.
sweeps: install
	$(TEST) -m "sweep and not long" $(ARGUMENTS)

# Run the tests with real nodes, as root.
nodes: install
	$(TEST) -n $(MORE_WORKERS) --dist loadfile -m "node and not long" $(ARGUMENTS)

# Run the trials for a short time: crashes, random calls, data, planted faults.
trials: install
	$(TEST) -n $(MORE_WORKERS) -m "not long" trials $(OWN_TARGETS) $(ARGUMENTS)

# Follow the README on a whole Debian 13 machine in a container, up to a power cut; as root.
readme: install
	$(STORIES) -m "not long" trials/machine $(ARGUMENTS)

release:  ## run the checks of a release, which take about an hour; after a failure, it goes on there; as root
	@CI=true $(PARTS) ci machine failover threebot lowest newest

# Set up a single host, a home server, a node and a server, each on a whole Debian 13 machine; as root.
machine: install
	$(STORIES) -n 3 --dist loadfile $(GO_ON) trials/machine --ignore $(KERNEL_STORY) --ignore $(NEWEST_STORY) $(ARGUMENTS)

# Kill the primary of a database FAILOVERS times while servers use it.
failover: install
	$(BIN)/pytest -s trials/failover --failovers $(or $(FAILOVERS),20) $(ARGUMENTS)

# Add the package to a real 3Bot of js-sdk, beside the server and inside its process; as root.
threebot: install
	@$(BIN)/python $(PIP) 'uv == 0.14.*'
	$(STORIES) trials/threebot $(ARGUMENTS)

# Run some tests of each library with the lowest version that setup.cfg allows, on the oldest Python.
lowest: install $(VENV)/lowest/bin/pytest
	rm -rf build *.egg-info && $(VENV)/lowest/bin/python $(PIP) --no-deps --no-build-isolation . && rm -rf build *.egg-info
	$(VENV)/lowest/bin/pytest -n auto --dist worksteal -m "not browser and not node and not sweep" $(LIBRARY_TESTS) $(ARGUMENTS)

# This does not build the package, so it can run in parallel with `install`.
$(VENV)/lowest/bin/pytest: setup.cfg | $(BIN)/python
	$(OLDEST_PYTHON) -m venv --clear $(VENV)/lowest
	sed -nE -e '/^install_requires/,/^bench/s/^    ([a-z0-9-]+(\[.*\])?) >= ([0-9.]+).*/\1==\3/p' \
		-e '/^test =/,/^fuzz/s/^    //p' setup.cfg > $(VENV)/lowest.txt
	$(VENV)/lowest/bin/python $(PIP) --requirement $(VENV)/lowest.txt
	touch $@

# Run the tests of `lowest`, and all tests of the command line, with the newest Python and libraries, and a single host on Debian's testing; as root.
newest: $(BIN)/python
	$(NEWEST_PYTHON) -m venv --clear $(VENV)/newest
	$(VENV)/newest/bin/python $(PIP) --upgrade --upgrade-strategy eager '.[all,test]' && rm -rf build *.egg-info
	$(VENV)/newest/bin/pytest -n $(MORE_WORKERS) --dist worksteal -m "not browser and not node and not sweep" $(filter-out tests/cli/%,$(LIBRARY_TESTS)) tests/cli $(ARGUMENTS)
	TEST_DEBIAN=testing XDG_CACHE_HOME=$(abspath $(VENV)/newest/cache) $(VENV)/newest/bin/pytest --verbose $(NEWEST_STORY) $(ARGUMENTS)

long-tests: install  ## run the tests that take too long for CI; after a failure, it goes on there
	@$(PARTS) long-nodes --beside long-others --beside short-fuzz --made install

# These use the processor while the tests with real nodes wait.
long-others: install
	$(TEST) -n $$((($(CORES) + 1) / 2)) -m "long and not node" $(LONG_TESTS) $(ARGUMENTS)

# A module stays with one worker, so that its tests share one grid. Each grid takes up to 12 GiB of disk.
long-nodes: install
	TEST_SHORTCUTS=1 $(TEST) -n $$(($(CORES) * 2)) --dist loadfile -m "long and node" $(LONG_TESTS) $(ARGUMENTS)

short-fuzz: install
	@$(MAKE) --no-print-directory --old-file install fuzz SECONDS=5 ARGUMENTS="--seed 1"

# Take the steps that need Debian's own kernel, on such a machine in QEMU; as root.
kernel: install
	$(STORIES) $(KERNEL_STORY) $(ARGUMENTS)

bench: $(BIN)/python  ## run the benchmarks; ONLY=calls for one of them, ARGUMENTS=--docs to write the page
	@$(call install,$(TESTS)$(comma)bench)
	$(BIN)/python bench/run.py $(addprefix --only ,$(ONLY)) $(ARGUMENTS)

long: long-tests explore crash costs data soak failover fuzz mutants  ## run all trials for hours, to find rare faults

# Test the properties with new random examples, and more of them.
explore: install
	FUZZ=10 $(TEST) -m hypothesis --hypothesis-profile explore $(ARGUMENTS)

# Kill a writing process KILLS times, and open IMAGES files as a power cut could leave them.
crash: install
	$(TEST) trials/crash --kills $(or $(KILLS),1000) --images $(or $(IMAGES),1000) $(ARGUMENTS)

# Send each call and form REQUESTS extreme requests of each sort, and flood a small server for SECONDS.
costs: install
	$(BIN)/pytest -s trials/costs --requests $(or $(REQUESTS),20) --connections 16000 --flood-seconds $(or $(SECONDS),60) $(ARGUMENTS)

# Do STEPS ordinary things to apps on real NODES, which must lose no record; as root.
data: install
	TEST_SHORTCUTS=1 $(TEST) -n $(or $(NODES),4) trials/data --data-steps $(or $(STEPS),1000) $(ARGUMENTS)

# Compare STEPS random calls with a model of the rules.
soak: install
	$(TEST) trials/histories --steps $(or $(STEPS),1000000) $(ARGUMENTS)

# Fuzz each target for SECONDS.
fuzz: install
	@$(BIN)/python $(PIP) $(call wanted,atheris)
	$(BIN)/python trials/fuzz/run.py --seconds $(or $(SECONDS),600) $(ARGUMENTS)

# Check that the tests notice each small change of the rules.
mutants: install
	$(BIN)/python trials/mutants/run.py $(ARGUMENTS)

# Measure which lines and branches of the core the tests run.
coverage: install
	$(BIN)/coverage erase
	$(BIN)/coverage run -m pytest -q -n auto tests/schema tests/rules tests/bcdb tests/actors tests/engine $(ARGUMENTS)
	$(BIN)/coverage combine -q
	$(BIN)/coverage report --skip-covered --fail-under 95 --include '*/schema/*,*/rules/*,*/bcdb/*,*/actors/*,*/engine/*'

# A stale build folder would put files into the wheel that the repository no longer has.
define install
	rm -rf build *.egg-info && $(BIN)/python $(PIP) '.$(if $(strip $(1)),[$(1)])' && rm -rf build *.egg-info
endef

comma := ,
TESTS := all$(comma)test$(comma)lint$(comma)site
# The tests of the core, and for each library that the core does not use, a file of tests that does.
LIBRARY_TESTS := tests/schema tests/rules tests/actors tests/engine tests/bcdb/test_bcdb_archive.py tests/bcdb/test_bcdb_contract.py \
	tests/cli/keys/test_cli_keys.py tests/cli/customer/test_cli_order_files.py tests/cli/operator/test_cli_shell.py \
	tests/client/test_client_calls.py tests/server/notifications/test_notifications.py tests/server/dashboard/test_web_person.py
GEVENT_TESTS := $(foreach name,calls_life calls_register lists,tests/actors/test_$(name).py) \
	tests/engine/test_at_once.py tests/engine/test_runtime.py \
	$(foreach name,embedding handle python_values subscriptions,tests/host/test_host_$(name).py) \
	tests/host/objects/test_host_models.py \
	$(foreach name,limits login server server_tls,tests/server/gedis/test_gedis_$(name).py) \
	tests/server/test_service_http.py tests/server/test_waiting_polls.py tests/server/http/test_http_events.py \
	tests/client/test_client_calls.py tests/client/test_client_node_agent.py tests/bcdb/test_bcdb_upgrade.py
# A requirement from setup.cfg, for a library that few targets need.
wanted = '$(shell sed -n 's/^    \($(1) .*\)/\1/p' setup.cfg)'
# Each worker gets tests of the same files, which share their fixtures; an idle worker takes tests from another one.
TEST := $(BIN)/pytest -n auto --dist worksteal
QUICK := not process and not browser and not node and not sweep and not long
CORES := $$(getconf _NPROCESSORS_ONLN)
# One worker more than there are cores, for tests that often wait for a thread or a program.
MORE_WORKERS ?= $$(($(CORES) + 1))
# Runs other targets as the parts of this one. Those get a folder for their PROGRESS.
PARTS = $(PYTHON) scripts/run_parts.py $(if $(ANEW),--anew) $@
GO_ON = $(if $(PROGRESS),-p support.resuming --progress=$(PROGRESS)/$@.jsonl)
# These trials run only by their own targets.
OWN_TARGETS := --ignore trials/machine --ignore trials/threebot
LONG_TESTS = $(GO_ON) --durations 20 tests trials $(OWN_TARGETS)
STORIES := $(BIN)/pytest --verbose --durations 0 --durations-min 1
KERNEL_STORY := trials/machine/test_machine_kernel.py
NEWEST_STORY := trials/machine/test_machine_newest.py

$(BIN)/python:
	$(or $(PYTHON),$(error Python 3.14 or newer was not found. Get it with `uv python install 3.15`$(comma) or name yours: make PYTHON=/path/to/python)) -m venv $(VENV)
