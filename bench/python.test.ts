import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { requireCurrentPython } from "../test/support/python-client.ts";
import { benchPython, celeryPython, loads } from "./python.ts";

test("benchPython() measures every load, and Celery if it is installed", async (t) => {
  const hasCelery = existsSync(celeryPython);
  const python = hasCelery ? celeryPython : requireCurrentPython(t);
  if (python === undefined) return;
  const setups = hasCelery ? ["cronosdb", "celery-solo"] : ["cronosdb"];
  const table = await benchPython({ python, count: 2000, runs: 1, loads, setups });
  for (const name of setups)
    assert.match(table, new RegExp(String.raw`^\| ${name}( \| [0.]*[1-9][\d.,]*){7} \|$`, "m"));
});
