#!/usr/bin/env node
/** Starts `cronosdb`, or says what is missing: this file is there even when nothing was built. */
import { existsSync } from "node:fs";

// A server that is stopped while the program loads exits with 0, as it does later. Other commands
// need a handler only as process 1, as in a container, for which the kernel otherwise discards
// signals. This handler acts until the command installs its own.
// The process of a shard is left out, because its status 0 means that it has closed its shard.
const isServer = (process.argv[2] ?? "serve") === "serve" && !("CRONOSDB_SHARD" in process.env);
if (isServer || process.pid === 1) {
  for (const [signal, status] of Object.entries({ SIGTERM: 143, SIGINT: 130 })) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(isServer ? 0 : status);
    });
  }
}

const program = new URL("../dist/src/cli/main.js", import.meta.url);
if (existsSync(program)) {
  await import(program.href);
} else {
  process.stderr.write(
    "cronosdb: This copy is not built: npm was told to run no scripts, or to leave out " +
      "development packages. In a checkout run: npm ci && npm run build\n",
  );
  process.exitCode = 1;
}
