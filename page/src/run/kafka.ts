/** Runs whose nodes were Apache Kafka. The page's simulator has only Highwater's own nodes, and cannot repeat them. */

import type { Run } from "./run.ts";

/** Looks for the field `kafka` without parsing the film. Its key is no sign: a client may have that name. */
export function isKafkaFilm(text: string): boolean {
  return text.includes('"skipped_checkers":[');
}

export function nodesOf({ film }: Run): string {
  return film.kafka === undefined ? "Highwater's own nodes" : `Apache Kafka ${film.kafka.version}`;
}

/** Returns the option that selects the run's release, quoted for a shell and with a leading space, or "". */
export function kafkaOption({ film: { kafka, reproduce } }: Run): string {
  if (kafka === undefined) return "";
  return / --kafka(-home)? ('[^']*'|\\'|[^\s'])+/.exec(reproduce)?.[0] ?? ` --kafka ${kafka.version}`;
}
