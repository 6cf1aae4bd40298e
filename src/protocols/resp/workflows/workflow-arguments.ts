/** Reads the arguments that several workflow commands have. */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../../models/events/run-data/run-types.ts";
import type { ArgumentReader } from "../argument-reader.ts";
import { syntaxError } from "../reply-error.ts";

/** Maps each keyword to the request field that it sets, and to the type of its value. */
export type OptionFields = Readonly<
  Record<string, readonly [field: string, type: "integer" | "text" | "tags"]>
>;

export function parseJson(field: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw invalidArgumentError(field, text, "JSON");
  }
}

/** Returns the text unchanged, so that large integers keep their digits. */
export function readJsonText(words: ArgumentReader, field: string): string {
  const text = words.text();
  parseJson(field, text);
  return text;
}

export function readWorkflowTopic(words: ArgumentReader): string {
  return WORKFLOW_TOPIC_PREFIX + words.text();
}

export function readRunAddress(words: ArgumentReader) {
  return { topic: readWorkflowTopic(words), id: words.text() };
}

/** Reads the remaining arguments as options, in any order. Tags take all that follow them. */
export function readOptions(words: ArgumentReader, fields: OptionFields): Record<string, unknown> {
  const options: Record<string, unknown> = {};
  while (words.remaining > 0) {
    const [field, type] = fields[words.text().toUpperCase()] ?? [];
    if (field === undefined || type === undefined || field in options) throw syntaxError();
    options[field] = type === "tags" ? words.pairs() : words[type]();
  }
  return options;
}
