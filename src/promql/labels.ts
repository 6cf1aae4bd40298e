/** Label sets, which identify series. They are immutable, so operators share them freely. */

/** Sorted by name, without empty values, and including the metric name. */
export type Labels = readonly (readonly [name: string, value: string])[];

export type MatchOperator = "=" | "!=" | "=~" | "!~";

export interface LabelMatcher {
  readonly name: string;
  readonly operator: MatchOperator;
  readonly value: string;
  /**
   * All texts that `value` stands for, if it is a plain text or an alternation of plain texts.
   * A source can look them up in an index. The negative operators match every other text.
   */
  readonly literals?: readonly string[] | undefined;
  /** Applies the operator, including its negation. A missing label is the empty text. */
  matches(text: string): boolean;
}

/** The labels that `by` and `on` keep, or that `without` and `ignoring` remove. */
export interface Grouping {
  readonly keeps: boolean;
  readonly names: ReadonlySet<string>;
}

export const METRIC_NAME = "__name__";

/** The approximate heap size of a pair and the headers of its strings. */
const LABEL_BYTES = 96;

/** Returns the empty text if the label is missing. */
export function labelValue(labels: Labels, name: string): string {
  for (const label of labels) if (label[0] === name) return label[1];
  return "";
}

export function withoutLabel(labels: Labels, name: string): Labels {
  return labels.filter((label) => label[0] !== name);
}

/** Sets a label, or removes it if the value is empty. */
export function withLabel(labels: Labels, name: string, value: string): Labels {
  const others = withoutLabel(labels, name);
  if (value === "") return others;
  const next = others.findIndex((label) => label[0] > name);
  return others.toSpliced(next < 0 ? others.length : next, 0, [name, value]);
}

/** Returns the labels of a series' group. The metric name counts only if it is kept explicitly. */
export function groupLabels(labels: Labels, { keeps, names }: Grouping): Labels {
  if (keeps) return labels.filter((label) => names.has(label[0]));
  return labels.filter((label) => label[0] !== METRIC_NAME && !names.has(label[0]));
}

/** Returns a map key. It contains lengths, because any separator could occur in a value. */
export function labelsKey(labels: Labels): string {
  let key = "";
  for (const [name, value] of labels) key += `${name.length}:${name}${value.length}:${value}`;
  return key;
}

export function compareLabels(a: Labels, b: Labels): number {
  for (let at = 0; ; at++) {
    const left = a[at];
    const right = b[at];
    if (left === undefined || right === undefined) return a.length - b.length;
    if (left[0] !== right[0]) return left[0] < right[0] ? -1 : 1;
    if (left[1] !== right[1]) return left[1] < right[1] ? -1 : 1;
  }
}

/** Estimates the memory of a label set and its key. */
export function labelsBytes(labels: Labels): number {
  let bytes = LABEL_BYTES;
  for (const label of labels) bytes += LABEL_BYTES + 2 * (label[0].length + label[1].length);
  return bytes;
}

/** Formats labels as a selector, such as `{__name__="up", "host.name"="a"}`. */
export function formatLabels(labels: Labels): string {
  const pairs = labels.map(([name, value]) => {
    return `${/^[a-z_]\w*$/i.test(name) ? name : JSON.stringify(name)}=${JSON.stringify(value)}`;
  });
  return `{${pairs.join(", ")}}`;
}
