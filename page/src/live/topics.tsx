/** The tab Topics: creates topics, lists them, and describes the partitions of one. */

import { shorten } from "../cluster/text.ts";
import { Cached } from "../view/cached.tsx";
import { showTab } from "../view/side-pane.tsx";
import { createTopic } from "./api.ts";
import { commandLine, lastCommand, requireController, runTool } from "./commands.ts";
import { Confirmed, countOrDash, Field, formatBytes, Head, useAction } from "./controls.tsx";
import { isOffline, isUnderReplicated, type LiveTopic, lengthOf, type Model, sum, sumIfKnown } from "./model.ts";
import { chooseTopic, openTopic, topic } from "./store.ts";

export function Topics({ model }: { model: Model }) {
  const { submit, run, outcome } = useAction();
  const brokers = model.nodes.filter(({ broker }) => broker).length;
  const create = submit(async ({ name, partitions, replicas, minIsr }) => {
    requireController();
    const config = minIsr === "" ? {} : { "min.insync.replicas": minIsr };
    const words = ["--create", "--topic", name, "--partitions", partitions, "--replication-factor", replicas];
    const line = commandLine("kafka-topics", [
      ...words,
      ...(minIsr ? ["--config", `min.insync.replicas=${minIsr}`] : []),
    ]);
    await createTopic({ name, partitions: Number(partitions), replication_factor: Number(replicas), config });
    lastCommand.value = line;
    openTopic(name);
    return `Created topic ${name}.`;
  });
  return (
    <div class="stack live">
      <form class="live-form" aria-label="New topic" onSubmit={create}>
        <Field label="New topic">
          <input name="name" required maxLength={249} placeholder="Name" autocomplete="off" />
        </Field>
        <Field label="Partitions" size={4.3}>
          <input name="partitions" type="number" required min={1} max={1000} defaultValue="3" />
        </Field>
        <Field label="Replicas" size={4}>
          <input
            name="replicas"
            type="number"
            required
            min={1}
            max={brokers}
            defaultValue={`${Math.min(3, brokers)}`}
          />
        </Field>
        <Field label="Min. ISR" size={4}>
          <input name="minIsr" type="number" min={1} title="min.insync.replicas; empty for the brokers' default" />
        </Field>
        <button type="submit" class="main">
          Create
        </button>
      </form>
      {outcome}
      {model.topics.length === 0 && (
        <p class="soft">
          Clients connect to <code class="live-bootstrap">{model.bootstrap}</code>
        </p>
      )}
      {model.topics.length > 0 && <TopicList topics={model.topics} />}
      {topic.value && <Partitions topic={topic.value} />}
      {topic.value?.internal === false && <Changes key={topic.value.id} topic={topic.value} onDelete={run} />}
    </div>
  );
}

function TopicList({ topics }: { topics: readonly LiveTopic[] }) {
  return (
    <table aria-label="Topics" class="live-figures">
      <Head columns={["Topic", "Partitions", "Replicas", "In sync", "Messages", "Size"]} />
      <tbody>
        {topics
          .toSorted((a, b) => Number(a.internal) - Number(b.internal))
          .map(({ id, name, internal, partitions }) => {
            const [inSync, all] = [sum(partitions, (it) => it.isr.length), sum(partitions, (it) => it.replicas.length)];
            const bytes = sumIfKnown(partitions, ({ leaderLog }) => leaderLog?.bytes);
            return (
              <tr key={id} class={internal ? "soft" : ""}>
                <th scope="row">
                  <button
                    type="button"
                    title={name}
                    aria-pressed={id === topic.value?.id}
                    onClick={() => openTopic(name)}
                  >
                    {shorten(name, 16)}
                  </button>
                </th>
                <td>{partitions.length}</td>
                <td>{partitions[0]?.replicas.length}</td>
                <td class={inSync < all ? "bad strong" : ""}>{`${inSync}/${all}`}</td>
                <td>{countOrDash(sumIfKnown(partitions, lengthOf))}</td>
                <td>{bytes === undefined ? "–" : formatBytes(bytes)}</td>
              </tr>
            );
          })}
      </tbody>
    </table>
  );
}

function Partitions({ topic: { name, partitions } }: { topic: LiveTopic }) {
  const browse = (partition: number) => {
    chooseTopic(name, partition);
    showTab("messages");
  };
  return (
    <table aria-label="Partitions">
      <caption>
        Partitions of <b>{name}</b>
      </caption>
      <Head columns={["Partition", "Leader", "Replicas", "ISR", "Epoch", "Start", "High watermark"]} />
      <tbody>
        {partitions.map((it) => (
          <Cached
            key={it.partition}
            by={[it.name, it.leader, `${it.replicas} ${it.isr}`, it.leader_epoch, it.start, it.highWatermark]}
          >
            {() => (
              <tr>
                <th scope="row">
                  <button type="button" title={`Messages of ${it.name}`} onClick={() => browse(it.partition)}>
                    {it.partition}
                  </button>
                </th>
                <td class={isOffline(it) ? "bad strong" : ""}>{it.leader ?? "none"}</td>
                <td>{it.replicas.join()}</td>
                <td class={isUnderReplicated(it) || isOffline(it) ? "bad strong" : ""}>{it.isr.join() || "none"}</td>
                <td>{it.leader_epoch}</td>
                <td>{countOrDash(it.start)}</td>
                <td>{countOrDash(it.highWatermark)}</td>
              </tr>
            )}
          </Cached>
        ))}
      </tbody>
    </table>
  );
}

/** The outcome of a deletion is shown by the parent, because this component ends with its topic. */
function Changes({ topic, onDelete }: { topic: LiveTopic; onDelete: (action: () => Promise<string>) => void }) {
  const { run, outcome } = useAction();
  const change =
    (done: string, tool: string, ...words: string[]) =>
    async () => {
      requireController();
      return (await runTool(tool, ...words)) || done;
    };
  const [name, count] = [topic.name, `${topic.partitions.length + 1}`];
  // kafka-topics takes a regular expression, in which a dot would also match other topics.
  const pattern = name.replaceAll(".", "\\.");
  const grow = change(
    `${name} has ${count} partitions.`,
    "kafka-topics",
    "--alter",
    "--topic",
    pattern,
    "--partitions",
    count,
  );
  const elect = ["--election-type", "preferred", "--all-topic-partitions"];
  return (
    <>
      <div class="row">
        <button type="button" onClick={() => run(grow)}>
          Add a partition
        </button>
        <button
          type="button"
          title="In all topics, makes the first replica the leader again"
          onClick={() => run(change("No leader has changed.", "kafka-leader-election", ...elect))}
        >
          Elect preferred leaders
        </button>
        <Confirmed
          label="Delete the topic"
          onConfirm={() => onDelete(change(`Deleted topic ${name}.`, "kafka-topics", "--delete", "--topic", pattern))}
        />
      </div>
      {outcome}
    </>
  );
}
