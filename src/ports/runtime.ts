/** The JavaScript runtime of this process, for the few places where they differ. */
export const runtime =
  (["bun", "deno"] as const).find((name) => name in process.versions) ?? "node";
