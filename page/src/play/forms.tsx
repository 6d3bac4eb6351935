/** The forms of a session. Each runs a command in the shell, where it can be read and learnt. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import type { Run } from "../run/run.ts";
import type { Input } from "./connection.ts";
import { Choice, Count, Dialog, Field } from "./dialog.tsx";
import { ACKS, partitionsOf } from "./offers.ts";
import type { Session } from "./session.ts";

export type FormKind = "topic" | "message" | "producer" | "consumer" | "min_isr";

export function CommandForm({ kind, session, onClose }: { kind: FormKind; session: Session; onClose: () => void }) {
  const state = session.state.value;
  const topics = [...new Set(partitionsOf(state).map(({ topic }) => topic))];
  const Fields = kind === "topic" ? TopicFields : kind === "min_isr" ? MinIsrFields : ClientFields;
  const text = label(kind === "message" ? "try.form.send" : kind === "min_isr" ? "try.form.set" : "try.form.add");

  return (
    <Dialog
      title={label(`try.${kind}`)}
      submit={{ text, run: (data) => session.perform([inputOf(kind, data)]) }}
      onClose={onClose}
    >
      <Fields {...{ kind, state, topics }} />
    </Dialog>
  );
}

function inputOf(kind: FormKind, data: FormData): Input {
  const text = (name: string) => String(data.get(name) ?? "");
  const number = (name: string) => Number(data.get(name));
  const topic = text("topic");

  switch (kind) {
    case "topic":
      return {
        kind,
        name: topic,
        partitions: number("partitions"),
        replicas: number("replicas"),
        min_isr: number("min_isr"),
      };
    case "message":
      return { kind, topic, key: text("key"), value: text("value"), acks: text("acks") };
    case "producer":
      return { kind, topic, rate: number("rate"), acks: text("acks") };
    case "min_isr":
      return { kind, topic, min_isr: number("min_isr") };
    case "consumer":
      return { kind, topic, group: text("group") };
  }
}

interface FieldsProps {
  readonly kind: FormKind;
  readonly state: Run;
  readonly topics: readonly string[];
}

function MinIsrFields({ state, topics }: FieldsProps) {
  const [chosen, choose] = useState(topics[0]);
  const current = partitionsOf(state).find(({ topic }) => topic === chosen)?.minIsr ?? 1;
  return (
    <>
      <Choice text={label("try.form.topic")} name="topic" options={topics} onChoose={choose} />
      <Count key={chosen} text="min.insync.replicas" name="min_isr" initial={current} max={100} />
    </>
  );
}

function TopicFields({ state, topics }: FieldsProps) {
  const replicas = Math.min(3, state.film.nodes.filter(({ roles }) => roles.includes("broker")).length);
  const name = ["orders", "payments", "clicks"].find((name) => !topics.includes(name)) ?? "";
  return (
    <>
      <Field text={label("try.form.name")}>
        <input name="topic" required spellcheck={false} defaultValue={name} />
      </Field>
      <Count text={label("try.form.partitions")} name="partitions" initial={1} max={1000} />
      <Count text={label("try.form.replicas")} name="replicas" initial={replicas} max={100} />
      <Count text="min.insync.replicas" name="min_isr" initial={Math.max(1, replicas - 1)} max={100} />
    </>
  );
}

function ClientFields({ kind, topics }: FieldsProps) {
  return (
    <>
      <Choice text={label("try.form.topic")} name="topic" options={topics} />
      {kind === "message" && (
        <>
          <Field text={label("try.form.key")}>
            <input name="key" spellcheck={false} placeholder={label("try.no_key")} />
          </Field>
          <Field text={label("try.form.value")}>
            <input name="value" spellcheck={false} defaultValue={label("try.form.sample_value")} />
          </Field>
        </>
      )}
      {kind === "producer" && <Count text={label("try.form.rate")} name="rate" initial={2} max={100} />}
      {kind === "consumer" ? (
        <Field text={label("try.form.group")}>
          <input name="group" required spellcheck={false} defaultValue="shipping" />
        </Field>
      ) : (
        <Choice text="acks" name="acks" options={ACKS} />
      )}
    </>
  );
}
