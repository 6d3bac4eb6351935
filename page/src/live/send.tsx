/** The form that sends messages. */

import { Field, Outcome } from "./controls.tsx";
import type { LiveTopic } from "./model.ts";
import {
  form,
  type INITIAL_FORM,
  keepSending,
  lastOutcome,
  ownProducer,
  partitionChoice,
  repeating,
  send,
} from "./sender.ts";

function bound(name: Exclude<keyof typeof INITIAL_FORM, "tombstone">) {
  const onInput = (event: Event) => {
    const field = event.currentTarget as HTMLInputElement;
    // The loop that keeps sending must not use a count that is being typed.
    if (name !== "count" || field.validity.valid) form.value = { ...form.value, [name]: field.value };
  };
  return name === "count" ? { defaultValue: form.value.count, onInput } : { value: form.value[name], onInput };
}

export function SendForm({ topic }: { topic: LiveTopic }) {
  const waiting = ownProducer.value?.waiting ?? 0;
  const submit = (event: Event) => {
    event.preventDefault();
    // Waiting requests hold connections, which the browser limits and the overview needs.
    if (waiting === 0 || (repeating.value !== null && waiting <= Number(form.value.count))) void send(topic);
  };
  const toggle = () => (repeating.value === null ? keepSending(topic.name) : (repeating.value = null));
  return (
    <form class="live-send" aria-label="Send messages" onSubmit={submit}>
      <div class="live-form">
        <Field label="Key" size={6.5}>
          <input {...bound("key")} placeholder="none" autocomplete="off" />
        </Field>
        <Field label="Value ({n} counts)">
          <input {...bound("value")} disabled={form.value.tombstone} autocomplete="off" />
        </Field>
        <Field label="Count" size={4.2}>
          <input {...bound("count")} type="number" required min={1} max={1000} />
        </Field>
        <button type="submit" class="main">
          Send
        </button>
        <button type="button" aria-pressed={repeating.value !== null} onClick={toggle}>
          Every second
        </button>
      </div>
      <details>
        <summary>acks={form.value.acks}, partitioner and headers</summary>
        <Options topic={topic} />
      </details>
      {waiting > 0 && repeating.value === null ? (
        <Outcome text="Waiting for the leader …" failed={false} />
      ) : (
        <Outcome {...(lastOutcome.value ?? { text: "", failed: false })} />
      )}
    </form>
  );
}

function Options({ topic }: { topic: LiveTopic }) {
  return (
    <div class="live-form">
      <Field label="acks" size={3.8}>
        <select {...bound("acks")}>
          <option>all</option>
          <option>1</option>
          <option>0</option>
        </select>
      </Field>
      <Field label="Partition" size={12}>
        <select {...bound("partition")} value={partitionChoice(form.value, topic)}>
          <option value="random">by key, else random</option>
          <option value="sticky">by key, else sticky</option>
          {topic.partitions.map(({ partition }) => (
            <option key={partition}>{partition}</option>
          ))}
        </select>
      </Field>
      <Field label="Headers">
        <input {...bound("headers")} placeholder="a=1, b=2" autocomplete="off" />
      </Field>
      <label>
        <input
          type="checkbox"
          checked={form.value.tombstone}
          onInput={(event) => (form.value = { ...form.value, tombstone: event.currentTarget.checked })}
        />
        Tombstone
      </label>
    </div>
  );
}
