/** The code for other systems, in a process that has their name and some of their limits. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

const program = String.raw`
  import fs from "node:fs";
  import { syncBuiltinESMExports } from "node:module";
  import net from "node:net";
  const [, platform, root, library] = process.argv;
  const { open } = await import(library);
  // Loads the native build of LMDB for the real system.
  await (await open(root + "/first")).close();
  Object.defineProperty(process, "platform", { value: platform });
  const refuse = (code, what) => { throw Object.assign(new Error(code + ": " + what), { code }); };
  for (const [owner, name] of [[fs, "open"], [fs, "openSync"], [fs.promises, "open"]]) {
    const real = owner[name];
    owner[name] = (path, flags, ...rest) => {
      if (flags & fs.constants.O_DSYNC) refuse("EINVAL", "O_DSYNC is not durable here");
      const isDirectory = fs.statSync(path, { throwIfNoEntry: false })?.isDirectory();
      if (platform === "win32" && isDirectory) refuse("EPERM", path);
      return real(path, flags, ...rest);
    };
  }
  const address = (path) => {
    const isPipe = path.startsWith("\\\\.\\pipe\\");
    const isValid = platform === "win32" ? isPipe : path.length < 104 && !path.startsWith("/proc");
    if (!isValid) refuse("EINVAL", path);
    return isPipe ? "\0" + path : path;
  };
  const { connect } = net;
  const { listen } = net.Server.prototype;
  net.connect = (path, done) => connect(address(path), done);
  net.Server.prototype.listen = function (options, done) {
    return listen.call(this, { ...options, path: address(options.path) }, done);
  };
  syncBuiltinESMExports();

  const directory = root + "/" + "long".repeat(40);
  let db = await open(directory);
  const event = { topic: "mail", id: "one", payload: "Hi" };
  await db.events.publish(event);
  const second = await open(directory).catch((error) => error.code);
  const hasSocket = "socket" in JSON.parse(fs.readFileSync(directory + "/LOCK", "utf8"));
  await db.close();
  db = await open(directory);
  console.log(second, hasSocket, (await db.events.publish(event)).duplicate);
  await db.close();
`;

for (const platform of ["darwin", "win32"]) {
  test(`a database in a long path is locked and keeps its data on ${platform}`, async (t) => {
    if (process.platform !== "linux") return t.skip("pipes are simulated with abstract sockets");
    const root = await mkdtemp(join(tmpdir(), "cronosdb-platform-"));
    t.after(() => rm(root, { recursive: true }));
    const library = new URL("../../lib/index.js", import.meta.url).href;
    const args = ["--input-type=module", "-e", program, platform, root, library];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    assert.equal(stdout, "LOCKED true true\n");
  });
}
