/** Thumbnails of all partitions and groups. Each one is a button that selects its picture. */

import { useMemo } from "preact/hooks";
import { createLayout } from "../picture/layout.ts";
import { Owners } from "../picture/owners.tsx";
import { axisFor } from "../picture/picture.tsx";
import { Ribbon } from "../picture/ribbon.tsx";
import type { Run } from "../run/run.ts";
import { type Subject, subjectKey, subjectName, subjectsOf } from "../run/subject.ts";
import { currentSubject, selectSubject } from "./state.ts";

/** Further subjects are only available in the list above the picture. */
const LIMIT = 12;
const WIDTH = 220;
const ROW = 14;
/** Large enough that no label fits in a row, so thumbnails have none. */
const FONT_SIZE = 10;

export function Gallery({ run }: { run: Run }) {
  const subjects = subjectsOf(run).filter(({ kind }) => kind === "isr" || kind === "group");
  if (subjects.length < 2) return null;
  return (
    <nav class="gallery" aria-label="Pictures of this run">
      {subjects.slice(0, LIMIT).map((subject) => (
        <ThumbnailButton key={subjectKey(run, subject)} run={run} subject={subject} />
      ))}
    </nav>
  );
}

function ThumbnailButton({ run, subject }: { run: Run; subject: Subject }) {
  const current = currentSubject.value;
  const chosen =
    current !== null && subjectKey(run, current).replace(/^(logs|transactions):/, "isr:") === subjectKey(run, subject);
  const name = subject.kind === "group" ? `group ${subject.group}` : subjectName(run, subject);
  const drawing = useMemo(() => <Thumbnail run={run} subject={subject} />, [run, subjectKey(run, subject)]);
  return (
    <button type="button" aria-current={chosen ? "true" : undefined} onClick={() => selectSubject(subject)}>
      {name}
      {drawing}
    </button>
  );
}

function Thumbnail({ run, subject }: { run: Run; subject: Subject }) {
  const layout = createLayout(WIDTH, FONT_SIZE, axisFor([run], subject, 60));
  const thumbnailLayout = {
    ...layout,
    x0: 2,
    x1: WIDTH - 2,
    x: (at: number) => Math.round(2 + layout.axis.position(at) * (WIDTH - 4)),
  };
  const group = subject.kind === "group" ? run.groups.find(({ name }) => name === subject.group) : undefined;
  const partition = subject.kind === "isr" ? run.partitions[subject.partition] : undefined;
  const rows = group?.partitions.length ?? partition?.brokers.length ?? 0;
  return (
    <svg viewBox={`0 0 ${WIDTH} ${rows * ROW + 4}`} aria-hidden="true">
      {group !== undefined && <Owners run={run} group={group} layout={thumbnailLayout} top={2} row={ROW} />}
      {partition !== undefined && <Ribbon run={run} partition={partition} layout={thumbnailLayout} top={2} row={ROW} />}
    </svg>
  );
}
