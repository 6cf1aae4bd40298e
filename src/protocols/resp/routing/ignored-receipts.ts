/**
 * Checks whether a script's source proves that it ignores the replies of EVENT.PUBLISH. Such a
 * script needs no offsets, so it need not lock its topics. The check returns false when in doubt.
 */
import { getOrCreate } from "../../../base/maps.ts";

const namedCall = /\bredis\.p?call\(\s*['"]([\w.]+)['"]\s*[,)]/g;
const otherCall = /\b(?:redis|server)\b(?!\.\w)|\bp?call\b|\b(?:_G|getfenv|load|loadstring)\b/;
/** Matches text that an expression must follow. After any other text, a call starts a statement. */
const beforeValue = /(?:[^\w)\]}'"]|\b(?:return|and|or|not|in|if|elseif|while|until))$/;
/** The maximum length of the line before a call that is still analysed. */
const LINE_LENGTH_MAX = 1_000;

const resultCache = new WeakMap<object, boolean>();

export function scriptIgnoresPublishReplies(script: { readonly source: string }): boolean {
  return getOrCreate(resultCache, script, () => {
    const { source } = script;
    if (otherCall.test(source.replaceAll(namedCall, " ")) || source.includes("--[")) return false;
    const calls = [...source.matchAll(namedCall)];
    const publishes = calls.filter(([, name]) => name?.toUpperCase() === "EVENT.PUBLISH");
    return publishes.length > 0 && publishes.every(({ index }) => beginsStatement(source, index));
  });
}

function beginsStatement(source: string, at: number): boolean {
  const before = source.slice(0, at).trimEnd();
  const line = before.slice(before.lastIndexOf("\n") + 1);
  return line.length <= LINE_LENGTH_MAX && !line.includes("--") && !beforeValue.test(line);
}
