"""The checks of one configuration. Each prints what it has seen, and yields its objections."""

from collections.abc import Iterator

from configurations import HARMS, Configuration, FaultCount, Json
from counter_examples import OTHER_SEEDS, counter_examples
from invocations import Binary, Invocation

KAFKA_RELEASES = {"3.9": "3.9.1", "4.3": "4.3.1"}
SHARDS = 3


def check_prediction(binary: Binary, row: Configuration, seed: int) -> Iterator[str]:
    found = search(binary, row, seed)
    counts = fault_counts(found)
    print(f"{row.name}, seed {seed}: {counts}; {cost(found)}")

    if not row.accepts(counts):
        yield f"expected {row.expected()}, but found {counts}: see {found.folder}"
    if found.report["complete_faults"] != found.report["max_faults"]:
        yield f"the search is incomplete: see {found.folder}"
    for answer in found.report["answers"]:
        if answer["question"] == "checks" and answer["broken_plans"]:
            yield f"{answer['broken_plans']} plans fail another check: see {found.folder}"
        if answer["undecided_plans"] and not answer["broken_plans"] and not row.undecided:
            yield f"{answer['text']}: see {found.folder}"

    examples = counter_examples(found)
    if {(it.harm, it.faults) for it in examples} != {(harm, count) for harm, count in counts.items() if count != "more"}:
        yield f"the counter-examples do not match the answers: see {found.folder}"
    for example in examples:
        yield from example.objections(binary)
        # A race may need its seed, so this is no objection.
        repeats = example.failures_with_other_seeds(binary)
        print(f"    {example.harm}, also with {repeats} of {len(OTHER_SEEDS)} other seeds: {example.description}")


def check_on_kafka(binary: Binary, row: Configuration, seed: int) -> Iterator[str]:
    examples = counter_examples(search(binary, row, seed))
    release = KAFKA_RELEASES.get(row.version, f"{row.version}.0")
    if not examples:
        yield "there is no counter-example to run"

    for example in examples:
        if example.fails(binary, "--seed", str(seed), "--kafka", release):
            print(f"{row.name}, seed {seed}: {example.harm} on Kafka {release} too: {example.description}")
        else:
            yield f"{example.path} does not fail with {example.harm} on Kafka {release}"


def check_shortcuts(binary: Binary, row: Configuration, seed: int) -> Iterator[str]:
    usual = search(binary, row, seed)
    plain = search(binary, row, seed, "--no-shortcuts")
    print(f"{row.name}, seed {seed}: {cost(usual)}; without shortcuts, {cost(plain)}")

    depths = [[(it["text"], it["survives"], it["fails_with"]) for it in each.report["answers"]] for each in (usual, plain)]
    if depths[0] != depths[1] or usual.report["survival"] != plain.report["survival"]:
        yield f"--no-shortcuts changes the answers: compare {usual.folder} with {plain.folder}"


def check_division(binary: Binary, row: Configuration, seed: int) -> Iterator[str]:
    usual = search(binary, row, seed)
    parallel = search(binary, row, seed, jobs=binary.jobs + 2)
    shards = [search(binary, row, seed, "--shard", f"{index + 1}/{SHARDS}", "--jsonl", "plans.jsonl") for index in range(SHARDS)]
    files = [str(shard.folder / "plans.jsonl") for shard in shards]
    merged = binary.invoke("sweep", row.scenario(), *row.options(), "--seed", str(seed), "--merge", *files)
    print(f"{row.name}, seed {seed}: {cost(usual)}; the shards have {[shard.report['done'] for shard in shards]}")

    for option, divided in (("--jobs", parallel), ("--shard", merged)):
        if whole_result(divided) != whole_result(usual):
            yield f"{option} changes the result: compare {usual.folder} with {divided.folder}"


def search(binary: Binary, row: Configuration, seed: int, *options: str, jobs: int | None = None) -> Invocation:
    return binary.sweep(row.scenario(), *row.options(), "--seed", str(seed), *options, jobs=jobs)


def fault_counts(found: Invocation) -> dict[str, FaultCount]:
    answers = (answer for answer in found.report["answers"] if answer["question"] in HARMS)
    return {HARMS[it["question"]]: "more" if it["fails_with"] is None else it["fails_with"] for it in answers}


def whole_result(found: Invocation) -> Json:
    totals = {key: found.report[key] for key in ("answers", "plans", "complete_faults", "verdicts", "counts", "digest")}
    return totals | {"exit_code": found.exit_code, "files": [it.scenario() for it in counter_examples(found)]}


def cost(found: Invocation) -> str:
    return f"{found.report['done']:,} plans in {found.processor_seconds:.1f} s"
