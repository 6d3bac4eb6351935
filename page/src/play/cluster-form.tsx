/** The form that starts a cluster of another shape. */

import { useState } from "preact/hooks";
import { label } from "../labels.ts";
import type { Start } from "./connection.ts";
import { Count, Dialog, Field } from "./dialog.tsx";
import { partitionsOf } from "./offers.ts";
import type { Session } from "./session.ts";
import { allowsUncleanElection, RACK_NAMES, reshaped, scenarioOfStart } from "./starts.ts";

/** The picture of a larger cluster could not be read from the back of a room. */
const MAX_BROKERS = 6;
const MAX_CONTROLLERS = 5;
const MAX_PARTITIONS = 6;

interface ClusterFormProps {
  readonly session: Session;
  readonly onStart: (start: Start) => void;
  readonly onClose: () => void;
}

export function ClusterForm({ session, onStart, onClose }: ClusterFormProps) {
  const { nodes } = session.state.value.film;
  const withRole = (role: string) => nodes.filter(({ roles }) => roles.includes(role));
  const racks = new Set(withRole("broker").flatMap(({ rack }) => rack ?? [])).size;
  const all = partitionsOf(session.state.value);
  const partitions = all.filter(({ topic }) => topic === all[0].topic);
  const [brokers, setBrokers] = useState(Math.min(MAX_BROKERS, withRole("broker").length));

  const run = (data: FormData) => {
    const count = (name: string) => Number(data.get(name));
    const shape = {
      brokers: count("brokers"),
      controllers: count("controllers"),
      racks: count("racks"),
      partitions: count("partitions"),
      replicas: count("replicas"),
      minIsr: count("min_isr"),
      uncleanElection: data.has("unclean"),
    };
    onStart(reshaped(session.start, shape));
  };

  return (
    <Dialog title={label("try.cluster")} submit={{ text: label("try.form.start"), run }} onClose={onClose}>
      <p>{label("try.form.cluster_note")}</p>
      <Count text={label("try.form.brokers")} name="brokers" initial={brokers} max={MAX_BROKERS} onCount={setBrokers} />
      <Count
        text={label("try.form.controllers")}
        name="controllers"
        initial={withRole("controller").length}
        max={MAX_CONTROLLERS}
      />
      <Count
        text={label("try.form.racks")}
        name="racks"
        initial={racks}
        min={0}
        max={Math.min(brokers, RACK_NAMES.length)}
      />
      <Count
        text={label("try.form.partitions")}
        name="partitions"
        initial={partitions.length || 1}
        max={MAX_PARTITIONS}
      />
      <Count
        text={label("try.form.replicas")}
        name="replicas"
        initial={all.at(0)?.replicas.length ?? brokers}
        max={brokers}
      />
      <Count text="min.insync.replicas" name="min_isr" initial={all.at(0)?.minIsr ?? 1} max={MAX_BROKERS} />
      <Field text="unclean.leader.election.enable">
        <input type="checkbox" name="unclean" defaultChecked={allowsUncleanElection(scenarioOfStart(session.start))} />
      </Field>
    </Dialog>
  );
}
