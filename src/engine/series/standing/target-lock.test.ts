import assert from "node:assert/strict";
import { test } from "node:test";
import { IntoTargetLock } from "./target-lock.ts";

test("IntoTargetLock runs exclusive work alone in its target, even after a failure", async () => {
  const lock = new IntoTargetLock();
  const events: string[] = [];
  const into = (name: string) => ({ database: "db", policy: "", name, isSameName: name === "" });
  const work = (id: string) => async (): Promise<void> => {
    events.push(`+${id}`);
    await Promise.resolve();
    events.push(`-${id}`);
    if (id === "c") throw new Error("failed");
  };
  await Promise.allSettled([
    lock.shared(into("t"), work("a")),
    lock.shared(into("t"), work("b")),
    lock.exclusive(into("t"), work("c")),
    lock.exclusive(into("other"), work("d")),
    lock.shared(into(""), work("e")),
  ]);
  assert.equal(events.join(" "), "+a +b +d -a -b -d +c -c +e -e");
});
