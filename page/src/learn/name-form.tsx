/** Asks for the name from which the personal Checks follow. */

import { label } from "../labels.ts";
import { Panel } from "./frame.tsx";
import { lastHomeworkName, setHomeworkName } from "./work.ts";

export function NameForm() {
  const onSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    setHomeworkName(String(new FormData(event.currentTarget as HTMLFormElement).get("student")));
  };

  return (
    <Panel headline={label("check.ask_name")} note={label("check.ask_name_note")} foot={null} footer={null}>
      <form class="name-form" onSubmit={onSubmit}>
        <NameInput name={lastHomeworkName()} />
        <button type="submit" class="main" data-control="begin">
          {label("check.begin")}
        </button>
      </form>
    </Panel>
  );
}

export function NameInput({ name, isFixed = false }: { name: string; isFixed?: boolean }) {
  return (
    <label class="field">
      <span>{label("check.name")}</span>
      <input
        name="student"
        required
        pattern=".*\S.*"
        maxLength={100}
        autocomplete="name"
        defaultValue={name}
        readOnly={isFixed}
      />
    </label>
  );
}
