import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isCronosError } from "../../base/errors.ts";
import { openLmdbEnvironment, putMetadataNumber, readMetadataNumber } from "./lmdb-environment.ts";

test("openLmdbEnvironment() persists metadata and rejects an unknown format", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-environment-"));
  context.after(() => rm(directory, { recursive: true }));
  let environment = openLmdbEnvironment(directory);
  assert.equal(readMetadataNumber(environment, "format"), 2);
  assert.equal(readMetadataNumber(environment, "applied"), undefined);
  const largest = Number.MAX_SAFE_INTEGER;
  await environment.meta.batch(() => putMetadataNumber(environment, "applied", largest));
  await environment.root.close();

  environment = openLmdbEnvironment(directory, { readOnly: true });
  assert.equal(readMetadataNumber(environment, "applied"), largest);
  await environment.root.close();

  environment = openLmdbEnvironment(directory);
  await environment.meta.batch(() => putMetadataNumber(environment, "format", 1));
  await environment.root.close();
  environment = openLmdbEnvironment(directory, { readOnly: true });
  assert.equal(readMetadataNumber(environment, "format"), 1);
  await environment.root.close();
  environment = openLmdbEnvironment(directory);
  assert.equal(readMetadataNumber(environment, "format"), 2);

  await environment.meta.batch(() => putMetadataNumber(environment, "format", 3));
  await environment.root.close();
  assert.throws(
    () => openLmdbEnvironment(directory),
    (error) => isCronosError(error, "CORRUPTION") && /format 3/.test(error.message),
  );
});
