#!/usr/bin/env node
/** Starts `cronosdb`, or says what is missing: this file is there even when nothing was built. */
import { existsSync } from "node:fs";

// The kernel discards signals for process 1, as in a container, unless it has a handler. This one
// acts until the command installs its own; it comes first because loading the program takes time.
if (process.pid === 1) {
  const isServer = (process.argv[2] ?? "serve") === "serve";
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
