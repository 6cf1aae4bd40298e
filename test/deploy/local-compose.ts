/** Runs the services of a compose file as local processes, imitating `docker compose`. */
import assert from "node:assert/strict";
import { chownSync, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { parse } from "yaml";
import { must } from "../../src/base/assert.ts";
import { until } from "../support/until.ts";
import type { ContainerImage } from "./build-image.ts";
import { deployFile } from "./stage.ts";
import type { StagingEnvironment, StartedProcess, StartOptions } from "./stage.ts";

export const password = "rehearsal";

interface Service {
  readonly image: string;
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes?: readonly string[];
  readonly ports?: readonly string[];
  readonly healthcheck?: { readonly test: readonly string[] };
  readonly depends_on?: Readonly<Record<string, unknown>>;
}

interface ComposeFile {
  readonly name: string;
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

/** The keys of Service, and the keys that are ignored because they need a container engine. */
const knownKeys = new Set(
  (
    "image command environment volumes ports healthcheck depends_on pull_policy networks restart " +
    "stop_grace_period read_only tmpfs cap_drop security_opt"
  ).split(" "),
);

export interface ComposeParts {
  readonly stage: StagingEnvironment;
  /** The image "cronosdb". For other images, locally installed programs are used. */
  readonly image: ContainerImage;
  /** Rewrites a mounted file for a local program that is older than the version in its image. */
  readonly adapt?: (text: string) => string;
}

export class LocalCompose {
  readonly #file: ComposeFile;
  readonly #parts: ComposeParts;
  readonly #running = new Map<string, StartedProcess>();

  constructor(name: string, parts: ComposeParts) {
    const text = deployFile(name).replaceAll(/\$\{CRONOS_REQUIREPASS[^}]*\}/g, password);
    this.#file = parse(text, { merge: true }) as ComposeFile;
    this.#parts = parts;
    const keys = Object.values(this.#file.services).flatMap((service) => Object.keys(service));
    assert.deepEqual(
      keys.filter((key) => !knownKeys.has(key)),
      [],
      "They are not rehearsed",
    );
  }

  /** Like `up --wait`, starts the named services and their dependencies, or all services. */
  async up(...names: readonly string[]): Promise<void> {
    const wanted = names.length > 0 ? names : Object.keys(this.#file.services);
    const needed = new Set(wanted.flatMap((name) => Object.keys(this.#of(name).depends_on ?? {})));
    if (needed.size > 0) await this.up(...needed);
    const stopped = wanted.filter((name) => !this.#running.has(name));
    for (const name of stopped) {
      const { entrypoint = [], command = [] } = this.#imageOf(name) ?? {};
      const words = [...entrypoint, ...(this.#of(name).command ?? command)];
      this.#running.set(name, this.#parts.stage.start(...(await this.#inside(name, words))));
    }
    for (const name of stopped) {
      await until(() => this.#isUp(name), { explain: () => `${name} is not healthy` });
    }
  }

  async stop(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      const { child, end } = must(this.#running.get(name));
      this.#running.delete(name);
      const image = this.#imageOf(name);
      child.kill(image?.stopSignal ?? "SIGTERM");
      const { code, stderr } = await end;
      if (image !== undefined) assert.equal(code, 0, stderr);
    }
  }

  /** Like `run` or `exec`, runs the service's program to completion and returns its output. */
  async run(name: string, ...args: readonly string[]): Promise<string> {
    const words = [...(this.#imageOf(name)?.entrypoint ?? []), ...args];
    return this.#parts.stage.run(...(await this.#inside(name, words)));
  }

  async isHealthy(name: string): Promise<boolean> {
    const words = this.#of(name).healthcheck?.test.slice(1) ?? this.#imageOf(name)?.healthCheck;
    const { end } = this.#parts.stage.start(...(await this.#inside(name, must(words))));
    return (await end).code === 0;
  }

  /** Returns the actual address of a port that the compose file publishes on the host. */
  async published(port: number): Promise<string> {
    for (const [name, { ports = [] }] of Object.entries(this.#file.services)) {
      const inside = ports.find((each) => each.startsWith(`127.0.0.1:${port}:`))?.split(":")[2];
      if (inside === undefined) continue;
      assert.ok(this.#imageOf(name)?.ports.includes(inside), `${name} exposes ${inside}`);
      return this.#parts.stage.rewriteAddresses(`${name}:${inside}`, name);
    }
    throw new Error(`Port ${port} is not published`);
  }

  volume(name: string): string {
    assert.ok(name in this.#file.volumes, `Volume ${name} is declared`);
    return this.#parts.stage.path(`/volumes/${this.#file.name}/${name}`);
  }

  /** Deletes a volume, so that the next start creates an empty one. */
  removeVolume(name: string): void {
    rmSync(this.volume(name), { recursive: true });
  }

  async #isUp(name: string): Promise<boolean> {
    const { child, end } = must(this.#running.get(name));
    if (child.exitCode !== null) assert.fail(`${name} has ended: ${(await end).stderr}`);
    return this.isHealthy(name);
  }

  #of(name: string): Service {
    return must(this.#file.services[name], `There is a service ${name}`);
  }

  #imageOf(name: string): ContainerImage | undefined {
    return this.#of(name).image === "cronosdb" ? this.#parts.image : undefined;
  }

  /** Translates a command from the service's container to local paths and addresses. */
  async #inside(name: string, words: readonly string[]): Promise<[string[], StartOptions]> {
    const { stage, adapt = String } = this.#parts;
    const { environment, volumes = [] } = this.#of(name);
    const mounts = new Map<string, string>();
    const placed = (text: string) => stage.rewriteAddresses(stage.rewritePaths(text, mounts), name);
    for (const [source = "", inside = ""] of volumes.map((volume) => volume.split(":"))) {
      const isFile = source.startsWith("./");
      const path = isFile ? stage.path(`/volumes/${name}.file`) : this.#made(source, inside);
      if (isFile && !existsSync(path)) writeFileSync(path, await placed(adapt(deployFile(source))));
      mounts.set(inside, path);
    }
    const image = this.#imageOf(name);
    const env: Record<string, string> = {};
    for (const [key, value] of Object.entries({ ...image?.env, ...environment })) {
      env[key] = await placed(value);
    }
    return [await Promise.all(words.map(placed)), { env, ...image?.user }];
  }

  /** Creates a missing volume with the image directory's owner and, like a disk, a lost+found. */
  #made(name: string, inside: string): string {
    const path = this.volume(name);
    if (existsSync(path)) return path;
    mkdirSync(path, { recursive: true });
    mkdirSync(`${path}/lost+found`, { mode: 0o700 });
    const { uid, gid } = statSync(this.#parts.stage.path(inside));
    chownSync(path, uid, gid);
    return path;
  }
}
