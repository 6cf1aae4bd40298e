/** Checks that a feed that starts in the past returns exactly the changes since then, or fails. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { rounds } from "../../../test/support/torture.ts";
import { CHANGE_RETENTION_MS } from "../../models/documents/watched-scopes.ts";
import { RECENT_CHANGES_BUFFER_BYTES } from "../../models/documents/recent-changes.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { ChangeFeed, WatchRequest } from "./documents-api.ts";

const kinds = ["write", "write", "write", "tick", "tick", "time", "token", "open"] as const;
const steps = fc.array(
  fc.record({
    kind: fc.oneof(
      { weight: 12, arbitrary: fc.constantFrom(...kinds) },
      fc.constantFrom("large", "day"),
    ),
    namespace: fc.constantFrom("m", "n"),
    bucket: fc.constantFrom("a", "b"),
    width: fc.constantFrom("bucket", "bucket", "namespace", "all"),
    back: fc.nat(6),
  }),
  { minLength: 10, maxLength: 40 },
);
type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never;

async function idsOf(feed: ChangeFeed): Promise<readonly unknown[]> {
  const ids: unknown[] = [];
  for (let some = await feed.next(5, 0); some.length > 0; some = await feed.next(5, 0)) {
    ids.push(...some.map(({ id }) => id));
  }
  return ids;
}

const large = "x".repeat(RECENT_CHANGES_BUFFER_BYTES / 2);

async function run(given: readonly Step[]): Promise<void> {
  const clock = new SimulatedClock();
  const { engine, documents, session } = await documentsDatabase(clock);
  const written: (Step & { readonly id: number; readonly time: number })[] = [];
  const tokens: { readonly step: Step; readonly after: string; readonly seen: number }[] = [];
  /** History before this point may be lost. */
  let safeFrom = 0;
  const check = async (step: Step, start: WatchRequest, seen = 0): Promise<void> => {
    const { namespace, bucket, width } = step;
    session.enterNamespace(namespace);
    const isEverywhere = width === "all";
    const scope = { bucket: width === "bucket" ? bucket : undefined, isEverywhere };
    const wanted = written.slice(seen).filter((each) => {
      if (each.time < (start.from ?? 0)) return false;
      const isInside = width === "namespace" || each.bucket === bucket;
      return width === "all" || (each.namespace === namespace && isInside);
    });
    try {
      const feed = documents.watch(session.context, { ...scope, ...start });
      await session.settled();
      assert.deepEqual(
        await idsOf(feed),
        wanted.map(({ id }) => id),
      );
      tokens.push({ step, after: feed.token, seen: written.length });
      feed.close();
    } catch (error) {
      const isNarrow = tokens.every((each) => each.step.width === "bucket") && width === "bucket";
      const isSafe = start.from !== undefined && start.from >= safeFrom;
      if (!hasMongoCode(286)(error) || (isSafe && isNarrow && !wasRefused)) throw error;
      wasRefused = true;
    }
  };
  let wasRefused = false;
  for (const step of given) {
    const { kind, namespace, bucket, back } = step;
    if (kind === "write" || kind === "large") {
      const id = written.length;
      session.enterNamespace(namespace);
      const document = encodeObject({ _id: id, text: kind === "large" ? large : "" });
      await documents.insert(session.context, { bucket, documents: [document] });
      await session.settled();
      written.push({ ...step, id, time: clock.now() });
    }
    if (kind === "day") clock.step(CHANGE_RETENTION_MS + 1);
    if (kind === "day" || kind === "tick") await clock.advance(kind === "day" ? 62_000 : 1);
    await waitForIdle();
    if (kind === "day" || kind === "large") safeFrom = clock.now() + 1;
    if (kind === "open") await check(step, {}, written.length);
    if (kind === "time") await check(step, { from: written.at(-1 - back)?.time ?? 0 });
    const token = kind === "token" ? tokens.at(-1 - (back % tokens.length)) : undefined;
    // Try twice, because a rejected start must not make the same token valid.
    for (const { step: own, after, seen } of token === undefined ? [] : [token, token]) {
      await check(own, { after }, seen);
    }
  }
  await engine.close();
}

test("a feed from a time or a token has all changes since then, or fails", async () => {
  await fc.assert(fc.asyncProperty(steps, run), { numRuns: rounds(60, 1_000) });
});
