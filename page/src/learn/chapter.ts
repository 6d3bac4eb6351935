/** Reads the tabs of a chapter from its scenario file. The simulator has checked the file. */

import type { Wording } from "../labels.ts";
import type { Rules } from "../play/offers.ts";
import { fieldsOf } from "../play/starts.ts";
import { isJsonObject, type Json, readScenario, type Scenario, type Step, stepsIn } from "../scenario/scenario.ts";

export const TABS = ["watch", "try", "type", "check"] as const;
export type ChapterTab = (typeof TABS)[number];

/** The keys that a message can get in a chapter whose steps use none. */
const SAMPLE_KEYS = ["ann", "ben"];

/** A headline and the text below it. Either is "" if the author has written none. */
interface Words {
  readonly show: string;
  readonly note: string;
}

export interface Prompt extends Words {
  readonly type: string;
  readonly prints: readonly string[];
}

interface Playable extends Words {
  /** Null for all. */
  readonly controls: readonly string[] | null;
}

interface TryTab extends Playable {
  /** The headline of the stop that its words describe, or "" for the first stop. */
  readonly from: string;
}

export interface Task extends Playable {
  readonly hint: string;
  readonly maxFaults: number | null;
  /** True if the answer is a design, a seed or an invariant, and not steps. */
  readonly hasForm: boolean;
  /** The text with which the student's invariant begins, or null if the task asks for none. */
  readonly draft: string | null;
}

export interface Chapter extends Wording {
  readonly name: string;
  readonly title: string;
  readonly about: string;
  readonly text: string;
  /** False for a scenario that has neither stops nor tabs of its own, such as a lab. */
  readonly isWritten: boolean;
  /** A tab that the chapter lacks is false or null. */
  readonly watch: boolean;
  readonly try: TryTab | null;
  readonly type: readonly Prompt[] | null;
  readonly check: Task | null;
  /** True if the Check has placeholders in `text`. own-task.ts has them filled. */
  readonly hasChoices: boolean;
  /** True if the seed and the choices of the Check follow from the student's name. */
  readonly isPersonal: boolean;
  /** True if its only stop sets a challenge, so that there is nothing to learn without the simulator. */
  readonly isBareChallenge: boolean;
  readonly labs: readonly string[];
  /** The names of the exercises and challenges that this chapter stands for. */
  readonly replaces: readonly string[];
  /** The keys of its messages. */
  readonly keys: readonly string[];
  /** The parts of the picture that some stop asks for. */
  readonly drawn: readonly string[];
}

const chapters = new Map<string, Chapter>();

/** Returns the same object for the same file. */
export function chapterOf({ name, text }: { name: string; text: string }): Chapter {
  const known = chapters.get(name);
  const chapter = known?.text === text ? known : readChapter(name, text);
  chapters.set(name, chapter);
  return chapter;
}

/** The text in a recording need not be a scenario, and Details shows such a run all the same. */
function readOrEmpty(text: string): Scenario {
  try {
    return readScenario(text);
  } catch {
    return { steps: [] };
  }
}

export function readChapter(name: string, text: string): Chapter {
  const file = readOrEmpty(text);
  const tabs = fieldsOf(file.chapter);
  const stops = flat(file.steps).filter((step) => "show" in step);
  const answers = Object.values(fieldsOf(file.variants)).map((variant) => fieldsOf(variant).then);
  const steps = [file.steps, ...answers, fieldsOf(tabs.check).steps].flatMap(flat);

  const challenge = steps.find((step) => "challenge" in step);
  const task = isJsonObject(tabs.check) ? tabs.check : challenge && { ...challenge, ...fieldsOf(challenge.challenge) };
  const keys = [...new Set(steps.flatMap((step) => ("send" in step ? texts(step.key) : [])))];

  return {
    name,
    text,
    title: String(file.title ?? name),
    about: String(file.about ?? ""),
    language: file.language as Wording["language"],
    labels: file.labels as Wording["labels"],
    isWritten: stops.length > 0 || "chapter" in file,
    watch: stops.length > 0 || !("chapter" in file),
    try: tabs.try === false ? null : tryTab(fieldsOf(tabs.try)),
    type: isJsonObject(tabs.type) ? stepsIn(tabs.type.prompts).map(prompt) : null,
    check: task ? taskOf(task) : null,
    hasChoices: Object.keys(fieldsOf(fieldsOf(tabs.check).choices)).length > 0,
    isPersonal: tabs.personal === true,
    isBareChallenge: stops.length === 1 && "challenge" in stops[0],
    labs: texts(tabs.labs),
    replaces: texts(tabs.replaces),
    keys: keys.length > 0 ? keys : SAMPLE_KEYS,
    drawn: [...new Set(steps.flatMap((step) => texts(step.draw)))],
  };
}

/** Returns each step once, however often a `repeat` runs it. */
function flat(steps: Json | undefined): Step[] {
  return stepsIn(steps).flatMap((step) => (isJsonObject(step.repeat) ? flat(step.repeat.steps) : [step]));
}

const texts = (list: Json | undefined): string[] => [list ?? []].flat().map(String);
const words = ({ show = "", note = "" }: Step): Words => ({ show: String(show), note: String(note) });

function playable(fields: Step): Playable {
  return { ...words(fields), controls: "controls" in fields ? texts(fields.controls) : null };
}

function tryTab(fields: Step): TryTab {
  return { ...playable(fields), from: String(fields.from ?? "") };
}

function prompt(fields: Step): Prompt {
  return { ...words(fields), type: texts(fields.type).join("\n"), prints: texts(fields.prints) };
}

function taskOf(fields: Step): Task {
  const maxFaults = typeof fields.max_faults === "number" ? fields.max_faults : null;
  const hasForm = ["design", "find_seed", "write_invariant"].some((key) => key in fields);
  const draft = "write_invariant" in fields ? String(fieldsOf(fields.write_invariant).draft ?? "") : null;
  return { ...playable(fields), hint: String(fields.hint ?? ""), maxFaults, hasForm, draft };
}

/** In Check, `controls` are the rules of the task. Elsewhere, they only choose what is up front. */
export function rulesOf(chapter: Chapter, tab: ChapterTab): Rules {
  const controls = (tab === "check" ? chapter.check : chapter.try)?.controls;
  const isListed = (control: string) => controls?.includes(control) ?? true;
  return { offers: tab === "check" ? isListed : () => true, upFront: isListed };
}
