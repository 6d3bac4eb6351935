/** Runs whose nodes were Apache Kafka. The page's simulator has only Highwater's own nodes, and cannot repeat them. */

import type { Run } from "./run.ts";

/** Looks for the field `kafka` without parsing the film. Its key is no sign: a client may have that name. */
export function isKafkaFilm(text: string): boolean {
  return text.includes('"skipped_checkers":[');
}

export function nodesOf({ film }: Run): string {
  if (film.kafka === undefined) return "Highwater's own nodes";

  const { version, later_versions = [], jars } = film.kafka;
  const releases = `Apache Kafka ${[version, ...later_versions].join(" and ")}`;
  return jars === undefined ? releases : `${releases} with ${jars.join(" and ")}`;
}

/** Returns the option that selects the run's release, quoted for a shell and with a leading space, or "". */
export function kafkaOption({ film: { kafka, reproduce } }: Run): string {
  if (kafka === undefined) return "";
  return / --kafka(-home)? ('[^']*'|\\'|[^\s'])+/.exec(reproduce)?.[0] ?? ` --kafka ${kafka.version}`;
}
