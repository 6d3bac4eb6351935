/** The page's root component while it has a run: the list of chapters, a tab of a chapter, or Details. */

import { attacksOf } from "../attack/attacks.ts";
import { FormView } from "../attack/open.tsx";
import { App } from "../view/app.tsx";
import { run, view } from "../view/state.ts";
import { CheckView } from "./check-view.tsx";
import { Contents } from "./contents.tsx";
import { Frame } from "./frame.tsx";
import { NameForm } from "./name-form.tsx";
import { StopView } from "./stop-view.tsx";
import { desk, lacksName, type Place, place } from "./tabs.ts";
import { TryView } from "./try-view.tsx";
import { TypeView } from "./type-view.tsx";

export function Root() {
  if (view.value === "course") return <Contents />;
  if (view.value === "details" || place.value === null) return <App />;
  return (
    <Frame place={place.value}>
      <TabView key={place.value.chapter.name} place={place.value} />
    </Frame>
  );
}

function TabView({ place }: { place: Place }) {
  const { chapter, tab, origin } = place;
  // A chapter without Watch is here only while its first session starts.
  if (tab === "watch") return origin !== null && chapter.watch ? <StopView run={origin.run} /> : null;
  if (lacksName(place)) return <NameForm />;

  const attacks = attacksOf(run.value);
  if (attacks !== undefined) return <FormView attacks={attacks} />;

  const View = { try: TryView, type: TypeView, check: CheckView }[tab];
  return desk.value && <View desk={desk.value} />;
}
