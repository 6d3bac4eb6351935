/** The page of `highwater up --ui`. */

import { render } from "preact";
import { isPlainAct } from "../cluster/acts.ts";
import { ClusterView } from "../cluster/cluster-view.tsx";
import { takeToken } from "../server.ts";
import { Help } from "../view/help.tsx";
import { Screen } from "../view/screen.tsx";
import { Sentence } from "../view/sentence.tsx";
import { showTab, type Tab } from "../view/side-pane.tsx";
import { readMessages } from "./api.ts";
import { Charts } from "./charts.tsx";
import { clusterStateOf, type Tails } from "./cluster-state.ts";
import { act, canAct, lastCommand, perform, repairSteps } from "./commands.ts";
import { useLoaded, versionOf } from "./controls.tsx";
import { Groups } from "./groups.tsx";
import { headlineOf } from "./headline.ts";
import { hasLanes, Lanes } from "./lanes.tsx";
import { Messages } from "./messages.tsx";
import { type LivePartition, type Model, userPartitions } from "./model.ts";
import { Events, Nodes } from "./nodes.tsx";
import { ownProducer, repeating } from "./sender.ts";
import { Settings } from "./settings.tsx";
import { chooseTopic, chosenPartition, connection, model, notice, poll, showsAllTopics, topic } from "./store.ts";
import { Topics } from "./topics.tsx";

/** The view draws the records of a few partitions only. */
const MAX_TAILS = 12;
const TAIL_LENGTH = 12;

const PROBLEMS = {
  connected: "",
  lost: "The connection to the cluster is lost. The page keeps trying.",
  unauthorized:
    "The cluster does not accept this page's token. Open the whole address that highwater up --ui has printed.",
};

export function startLive(root: HTMLElement): void {
  takeToken();
  addEventListener("hashchange", takeToken);
  root.replaceChildren();
  render(<Live />, root);
  void poll();
}

function Live() {
  const [current, problem] = [model.value, PROBLEMS[connection.value]];
  if (current === null) {
    return (
      <p class={problem === "" ? "visually-hidden" : "refusal"} role="alert">
        {problem || "Connecting …"}
      </p>
    );
  }
  const stale = { summary: "", warning: "Not connected.", detail: "What you see is the last known state." };
  return (
    <div class="live-root" data-connected={problem === ""}>
      <Screen
        title={`Live cluster at ${current.bootstrap.split(",")[0]}`}
        tools={<Tools model={current} />}
        banner={<Banner problem={problem} />}
        sentence={<Sentence {...(problem === "" ? headlineOf(current) : stale)} />}
        stage={<Stage model={current} />}
        tabs={tabsOf(current)}
        timeline={<Charts />}
        footer={
          lastCommand.value === "" ? (
            "Click a node to break it, and a partition to see its messages."
          ) : (
            <>
              The same in a terminal: <code class="live-command">{lastCommand.value}</code>
            </>
          )
        }
      />
    </div>
  );
}

function Banner({ problem }: { problem: string }) {
  if (problem === "" && notice.value === "") return null;
  return (
    <p class="live-banner" role="alert">
      {problem || notice.value}
      {problem === "" && (
        <button type="button" onClick={() => (notice.value = "")}>
          Dismiss
        </button>
      )}
    </p>
  );
}

function Tools({ model }: { model: Model }) {
  const repairs = repairSteps(model);
  return (
    <>
      {repeating.value !== null && (
        <button type="button" onClick={() => (repeating.value = null)}>
          Stop sending
        </button>
      )}
      <button
        type="button"
        aria-pressed={showsAllTopics.value}
        onClick={() => (showsAllTopics.value = !showsAllTopics.value)}
      >
        Show all topics
      </button>
      <button type="button" disabled={repairs.length === 0} onClick={() => perform(...repairs)}>
        Repair everything
      </button>
    </>
  );
}

function tabsOf(model: Model): Tab[] {
  const [chosen, none] = [topic.value, <p class="soft">Create a topic first.</p>];
  return [
    { id: "topics", label: "Topics", content: <Topics model={model} /> },
    { id: "messages", label: "Messages", content: chosen ? <Messages topic={chosen} /> : none },
    { id: "consumers", label: "Consumers", content: <Groups model={model} /> },
    {
      id: "settings",
      label: "Settings",
      content: chosen ? <Settings key={chosen.id} topic={chosen} /> : none,
    },
    { id: "nodes", label: "Nodes", content: <Nodes model={model} /> },
    { id: "events", label: "Events", content: <Events /> },
    { id: "legend", label: "Legend", content: <Help keys={false} /> },
  ];
}

function Stage({ model }: { model: Model }) {
  const partitions = showsAllTopics.value ? userPartitions(model) : (topic.value?.partitions ?? []);
  const focus = topic.value?.partitions.find(({ partition }) => partition === chosenPartition.value);
  const laned = topic.value && hasLanes(model, topic.value) ? topic.value : undefined;
  const drawn = [...new Set([...(laned?.partitions ?? []), ...(focus ? [focus] : []), ...partitions])].slice(
    0,
    MAX_TAILS,
  );
  const ids = model.topics.map(({ id }) => id);
  const { data } = useLoaded(`${ids}`, `${drawn.map(({ name }) => name)} ${versionOf(drawn)}`, () => readTails(drawn));
  const browse = (name: string) => {
    const partition = model.partitions.get(name);
    if (partition !== undefined) chooseTopic(partition.topic, partition.partition);
    showTab("messages");
  };
  return (
    <>
      <ClusterView
        state={clusterStateOf(model, partitions, data ?? new Map(), ownProducer.value)}
        focus={focus?.name}
        onFocus={browse}
        onAct={(wanted) => isPlainAct(wanted) && act(wanted)}
        can={(wanted) => isPlainAct(wanted) && canAct(model, wanted)}
      />
      {laned && <Lanes topic={laned} tails={data ?? new Map()} onOpen={browse} />}
    </>
  );
}

async function readTails(wanted: readonly LivePartition[]): Promise<Tails> {
  const tails = new Map();
  const written = wanted.filter(({ logs }) => logs.some(({ start, end }) => start < end));
  for (const topic of new Set(written.map((partition) => partition.topic))) {
    const partitions = written.filter((it) => it.topic === topic).map(({ partition }) => partition);
    const read = await readMessages({ topic, partitions, limit: TAIL_LENGTH, max_bytes: 64 });
    for (const { partition, records } of read) tails.set(`${topic}-${partition}`, records);
  }
  return tails;
}
