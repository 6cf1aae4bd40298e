/**
 * Replaces possible passwords in RESP commands with "(redacted)" before they are logged, as in
 * Redis.
 */
const hidden = Buffer.from("(redacted)");

/** Maps a command name to a test for secret arguments. The arguments are binary strings. */
const secretsOf: Readonly<Record<string, (words: readonly string[], at: number) => boolean>> = {
  auth: (_words, at) => at > 0,
  hello: (words, at) => [words[at - 1], words[at - 2]].some((word) => /^auth$/i.test(word ?? "")),
  // Hide all rules, as Redis does, because a rule may be a password whose ">" was forgotten.
  acl: (words, at) => at > 2 || (at === 2 && /^[><#!]/.test(words[at] ?? "")),
  config: (words, at) => at > 2 && /pass|auth/i.test(words[at - 1] ?? ""),
  // Hide any query that mentions a password, because it may be a misspelled CREATE USER.
  "series.stream": (words, at) => at === 2 && /password/i.test(words[at] ?? ""),
};

export function redactSecrets(words: readonly Buffer[]): readonly Buffer[] {
  const name = words[0]?.toString("latin1").toLowerCase() ?? "";
  const isSecret = Object.hasOwn(secretsOf, name) ? secretsOf[name] : undefined;
  if (isSecret === undefined) return words;
  const texts = words.map((word) => word.toString("latin1"));
  return words.map((word, at) => (isSecret(texts, at) ? hidden : word));
}
