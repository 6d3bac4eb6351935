/** The forms of free play. Each runs a command in the shell, where it can be read and learnt. */

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { clusterStateAt } from "../cluster/from-film.ts";
import type { ClusterState } from "../cluster/state.ts";
import type { Run } from "../run/run.ts";
import { perform } from "./clock.ts";
import type { Input } from "./connection.ts";

const TITLES = {
  topic: "Add a topic",
  message: "Send a message",
  producer: "Add a producer",
  consumer: "Add a consumer",
  min_isr: "min.insync.replicas",
  unclean_election: "Unclean election",
} as const;
type Kind = keyof typeof TITLES;
const SUBMIT_LABELS: Partial<Record<Kind, string>> = { message: "Send", min_isr: "Set", unclean_election: "Elect" };

const openForm = signal<Kind | null>(null);

export function Forms({ run }: { run: Run }) {
  const kind = openForm.value;
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>("input, select")?.focus(), [kind]);
  // Which cluster a command is for is up to its --bootstrap-server.
  if (run.quorums.length > 1) return null;
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    if (kind === null) return;
    const data = new FormData(event.currentTarget as HTMLFormElement);
    // A producer reads its settings once, so other acks need a new one.
    if (data.get("replaces")) perform({ kind: "stop", target: String(data.get("replaces")) });
    perform(inputOf(kind, data));
    if (kind === "message") return;
    openForm.value = null;
    document.getElementById(`play-${kind}`)?.focus();
  };
  const present = clusterStateAt(run, run.end);
  const topics = [...new Set(present.partitions.map(({ topic }) => topic))];
  return (
    <>
      <div class="row">
        {(Object.keys(TITLES) as Kind[]).map((one) => (
          <button
            type="button"
            key={one}
            id={`play-${one}`}
            aria-expanded={one === kind}
            disabled={one !== "topic" && topics.length === 0}
            onClick={() => (openForm.value = one === kind ? null : one)}
          >
            {TITLES[one]}
          </button>
        ))}
      </div>
      {kind !== null && (
        <form class="play-form" key={kind} ref={form} aria-label={TITLES[kind]} onSubmit={submit}>
          <Fields {...{ kind, run, topics, present }} />
          <button type="submit" class="main">
            {SUBMIT_LABELS[kind] ?? "Add"}
          </button>
        </form>
      )}
    </>
  );
}

function inputOf(kind: Kind, data: FormData): Input {
  const text = (name: string) => String(data.get(name) ?? "");
  const number = (name: string) => Number(data.get(name));
  const [topic, acks] = [text("topic"), text("acks")];
  switch (kind) {
    case "topic":
      return {
        kind,
        name: topic,
        partitions: number("partitions"),
        replicas: number("replicas"),
        min_isr: number("min"),
      };
    case "message":
      return { kind, topic, key: text("key"), value: text("value"), acks };
    case "producer":
      return { kind, topic, rate: number("rate"), acks };
    case "min_isr":
      return { kind, topic, min_isr: number("min") };
    case "unclean_election": {
      const name = text("partition");
      const dash = name.lastIndexOf("-");
      return { kind, topic: name.slice(0, dash), partition: Number(name.slice(dash + 1)) };
    }
    default:
      return { kind, topic, group: text("group") };
  }
}

interface FieldsProps {
  readonly kind: Kind;
  readonly run: Run;
  readonly topics: readonly string[];
  /** The cluster at the end of the session, where commands act. */
  readonly present: ClusterState;
}

function Fields(props: FieldsProps) {
  if (props.kind === "topic") return <TopicFields {...props} />;
  if (props.kind === "min_isr") return <MinIsrFields {...props} />;
  if (props.kind === "unclean_election") return <ElectionFields {...props} />;
  return <ClientFields {...props} />;
}

function MinIsrFields({ topics, present }: FieldsProps) {
  const [chosen, choose] = useState(topics[0]);
  const current = present.partitions.find(({ topic }) => topic === chosen)?.minIsr ?? 1;
  return (
    <>
      <Choice label="Topic" name="topic" options={topics} onChoose={choose} />
      <Count key={chosen} label="min.insync.replicas" name="min" initial={current} max={100} />
    </>
  );
}

function ElectionFields({ present }: FieldsProps) {
  const offline = present.partitions.filter(({ leader }) => leader === null);
  const names = (offline.length > 0 ? offline : present.partitions).map(({ name }) => name);
  return (
    <>
      <p class="soft">
        {offline.length > 0
          ? "A running replica becomes the leader. Messages that it lacks are lost."
          : "Every partition has a leader. Kill its replicas in turn, and start the first one again."}
      </p>
      <Choice label="Partition" name="partition" options={names} />
    </>
  );
}

function ReplacedProducer({ present }: Pick<FieldsProps, "present">) {
  const running = present.producers.filter(({ status }) => status === "running");
  if (running.length === 0) return null;
  return (
    <Field label="Replaces">
      <select name="replaces">
        <option value="">none</option>
        {running.map(({ name }) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </Field>
  );
}

function TopicFields({ run, topics }: FieldsProps) {
  const replicas = Math.min(3, run.film.nodes.filter(({ roles }) => roles.includes("broker")).length);
  const name = ["orders", "payments", "clicks"].find((name) => !topics.includes(name)) ?? "";
  return (
    <>
      <Field label="Name">
        <input name="topic" required spellcheck={false} defaultValue={name} />
      </Field>
      <Count label="Partitions" name="partitions" initial={1} max={1000} />
      <Count label="Replicas" name="replicas" initial={replicas} max={100} />
      <Count label="min.insync.replicas" name="min" initial={Math.max(1, replicas - 1)} max={100} />
    </>
  );
}

function ClientFields({ kind, topics, present }: FieldsProps) {
  return (
    <>
      <Choice label="Topic" name="topic" options={topics} />
      {kind === "message" && (
        <>
          <Field label="Key">
            <input name="key" spellcheck={false} placeholder="none" />
          </Field>
          <Field label="Value">
            <input name="value" spellcheck={false} defaultValue="hello" />
          </Field>
        </>
      )}
      {kind === "producer" && <Count label="Messages a second" name="rate" initial={2} max={100} />}
      {kind === "consumer" ? (
        <Field label="Group">
          <input name="group" required spellcheck={false} defaultValue="billing" />
        </Field>
      ) : (
        <Choice label="acks" name="acks" options={["all", "1", "0"]} />
      )}
      {kind === "producer" && <ReplacedProducer present={present} />}
    </>
  );
}

function Field({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is among the children.
    <label>
      <span>{label}</span>
      {children}
    </label>
  );
}

function Count({ label, name, initial, max }: { label: string; name: string; initial: number; max: number }) {
  return (
    <Field label={label}>
      <input type="number" name={name} required min={1} max={max} defaultValue={String(initial)} />
    </Field>
  );
}

interface ChoiceProps {
  readonly label: string;
  readonly name: string;
  readonly options: readonly string[];
  readonly onChoose?: (option: string) => void;
}

function Choice({ label, name, options, onChoose }: ChoiceProps) {
  return (
    <Field label={label}>
      <select name={name} onChange={({ currentTarget }) => onChoose?.(currentTarget.value)}>
        {options.map((option) => (
          <option key={option}>{option}</option>
        ))}
      </select>
    </Field>
  );
}
