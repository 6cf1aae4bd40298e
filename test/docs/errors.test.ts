/**
 * Checks that docs/reference/errors.md has a section for exactly the error codes that users can
 * see, and that its examples match the real messages wherever the error is easy to trigger.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { errorCodes } from "../../src/base/errors.ts";
import { connect, open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { freePort } from "../support/real-server.ts";

const page = readFileSync(join(projectRoot, "docs/reference/errors.md"), "utf8");
const sections = page.split(/^## /m).slice(1);

test("docs/reference/errors.md has one section per code, in the order of the table", () => {
  const titles = sections.map((section) => section.slice(0, section.indexOf("\n")));
  assert.deepEqual(titles, Object.keys(errorCodes));
});

for (const section of sections) {
  const title = section.slice(0, section.indexOf("\n"));
  test(`docs/reference/errors.md ${title} says what happened and ends with an example`, () => {
    assert.match(section, /^[A-Z_]+\n\n[A-Z][^>]{60,}\n> [A-Z].*[^.]\n+$/);
  });
}

test("docs/reference/errors.md explains every kind", () => {
  for (const kind of new Set(Object.values(errorCodes))) {
    assert.ok(page.includes(`| \`${kind}\` |`), kind);
  }
});

let db: Database;
before(async () => {
  db = await open(":memory:", { clock: "real" });
});
after(() => db.close());

const event = { topic: "orders", id: "a", at: 1, payload: "x" };

/** The functions that trigger the error of each code. */
const failures: Readonly<Record<string, () => unknown>> = {
  INVALID_ARGUMENT: () => db.events.publish({ ...event, id: "" }),
  NOT_FOUND: () => db.events.pauseSchedule("reports", "nightly", true),
  ALREADY_EXISTS: async () => {
    await db.namespaces.create("shop");
    await db.namespaces.create("shop");
  },
  TOO_LARGE: () => db.events.publish({ ...event, payload: Buffer.alloc(5_000_000) }),
  OUT_OF_RANGE: async () => {
    await db.events.createGroup("workers", "orders");
    await db.events.seekGroup("workers", "orders", { partition: 0, position: { offset: 12 } });
  },
  UNAVAILABLE: async () => connect(`127.0.0.1:${await freePort()}`),
  TIMEOUT: async () => {
    await db.events.publish({ ...event, topic: "slow" });
    const failed = new Promise((_, reject) => {
      const onFailure = ({ error }: { readonly error: unknown }): void => reject(error);
      const options = { topic: "slow", timeoutMs: 50, onFailure };
      db.events.work(options, () => new Promise(() => {}));
    });
    await failed;
  },
  CLOSED: async () => {
    const other = await open(":memory:");
    await other.close();
    await other.keys.get("a");
  },
};

/** Mask addresses and times, which vary between runs. */
const withoutNumbers = (text: string): string => text.replace(/127\.0\.0\.1:\d+|\d+ ms/g, "…");

for (const [code, fail] of Object.entries(failures)) {
  test(`docs/reference/errors.md shows the real message of ${code}`, async () => {
    const section = sections.find((each) => each.startsWith(`${code}\n`)) ?? "";
    const example = /^> (.*)$/m.exec(section)?.[1] ?? "";
    await assert.rejects(
      async () => fail(),
      (error: Error & { readonly code?: string }) => {
        assert.equal(error.code, code);
        assert.equal(withoutNumbers(error.message), withoutNumbers(example));
        return true;
      },
    );
  });
}
