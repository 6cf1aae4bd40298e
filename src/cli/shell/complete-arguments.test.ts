import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";

test("completeArguments() completes commands, flags, files and names from the server", async (t) => {
  const { output, api } = await shellFixture(t);
  await api("PUT", "topics/emails");
  const cases = {
    sche: "schedules\nschedule",
    cand: "",
    "import cs": "csv",
    "serve --data-d": "--data-dir",
    "serve --data-dir ": ":files",
    "backup ": ":files",
    "completion z": "zsh",
    "dead --json --tz UTC e": "emails",
    "dead emails --output c": "csv",
    "topics --namespace ": "global",
    "publish emails a file ": ":files",
    "dead --server=ftp://wrong ": "",
  };
  for (const [line, expected] of Object.entries(cases)) {
    assert.equal((await output(`candidates -- ${line}`)).trimEnd(), expected, line);
  }
});
