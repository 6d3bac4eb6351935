/** Chooses what the time line shows: a kind of picture, and for most kinds a partition. */

import { isAffected } from "../picture/under-replicated.ts";
import { formatCount } from "../run/format.ts";
import type { Partition, Run } from "../run/run.ts";
import { type Subject, storyOf, subjectKey, subjectName, subjectsOf } from "../run/subject.ts";
import { selectSubject } from "./state.ts";

export function SubjectChooser({ run, subject }: { run: Run; subject: Subject }) {
  const all = subjectsOf(run);
  const partition =
    "partition" in subject ? subject.partition : (run.partitions.find((p) => isAffected(p))?.index ?? 0);
  const pictures = all.filter(
    (other) => !("partition" in other) || other.kind === "program" || other.partition === partition,
  );
  const choosePartition = (index: number) => {
    const same = all.find((other) => other.kind === subject.kind && "partition" in other && other.partition === index);
    selectSubject(same ?? { kind: "isr", partition: index });
  };
  return (
    <>
      <select
        aria-label="Picture"
        value={subjectKey(run, subject)}
        onChange={({ currentTarget }) =>
          selectSubject(pictures.find((other) => subjectKey(run, other) === currentTarget.value) ?? subject)
        }
      >
        {pictures.map((other) => (
          <option key={subjectKey(run, other)} value={subjectKey(run, other)}>
            {pictureName(run, other)}
          </option>
        ))}
      </select>
      {"partition" in subject && (
        <select
          aria-label="Partition"
          value={String(partition)}
          onChange={({ currentTarget }) => choosePartition(Number(currentTarget.value))}
        >
          <Partitions label="lost a replica or changed leader" of={run.partitions.filter((p) => isAffected(p))} />
          <Partitions label="kept leader and ISR" of={run.partitions.filter((p) => !isAffected(p))} />
        </select>
      )}
    </>
  );
}

function pictureName(run: Run, subject: Subject): string {
  switch (subject.kind) {
    case "isr":
      return "Who is in sync";
    case "logs":
      return "What the logs hold";
    case "transactions":
      return "Transactions";
    case "program":
      return storyOf(run, subject)?.lane?.harm ?? subject.name;
    case "group":
      return `Group ${subject.group}`;
    case "quorum":
      return `Quorum of ${subjectName(run, subject)}`;
  }
}

function Partitions({ label, of }: { label: string; of: readonly Partition[] }) {
  return of.length === 0 ? null : (
    <optgroup label={`${formatCount(of.length)} ${label}`}>
      {of.map(({ index, name }) => (
        <option key={index} value={String(index)}>
          {name}
        </option>
      ))}
    </optgroup>
  );
}
