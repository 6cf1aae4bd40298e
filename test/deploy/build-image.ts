/** Executes deploy/Containerfile in a temporary root. Unsupported instructions are errors. */
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import { projectRoot } from "../../tools/source-tree.ts";
import { deployFile } from "./stage.ts";
import type { StagingEnvironment } from "./stage.ts";

export interface ContainerImage {
  env: Record<string, string>;
  entrypoint: readonly string[];
  command: readonly string[];
  healthCheck: readonly string[];
  stopSignal: NodeJS.Signals;
  ports: readonly string[];
  /** The user to run as. It is omitted if the test cannot switch users. */
  user?: { readonly uid: number; readonly gid: number };
}

export interface BuildOptions {
  /** The build context, which is a checkout or the installed package. */
  readonly context: string;
  /**
   * Avoids the npm registry and root privileges, using the checkout's lmdb and the current user.
   */
  readonly isQuick: boolean;
}

export async function buildImage(
  stage: StagingEnvironment,
  options: BuildOptions,
): Promise<ContainerImage> {
  const lists = { entrypoint: [], command: [], healthCheck: [], ports: [] };
  const image: ContainerImage = { env: {}, stopSignal: "SIGTERM", ...lists };
  const hasUsers = !options.isQuick && process.getuid?.() === 0;
  let directory = "/";
  for (const line of deployFile("Containerfile")
    .replaceAll(/\\\n\s*/g, "")
    .split("\n")) {
    const [, word, rest = ""] = /^([A-Z]+) (.*)$/.exec(line) ?? [];
    const cwd = stage.path(directory);
    if (word === "WORKDIR") mkdirSync(stage.path((directory = rest)), { recursive: true });
    else if (word === "COPY") copy(rest, { stage, context: options.context, to: cwd });
    else if (word === "RUN" && options.isQuick && rest.startsWith("npm install")) {
      mkdirSync(join(cwd, "node_modules"));
      symlinkSync(join(projectRoot, "node_modules/lmdb"), join(cwd, "node_modules/lmdb"));
    } else if (word === "RUN") {
      const command = stage.rewritePaths(hasUsers ? rest : rest.replace(/ -o \d+ -g \d+/, ""));
      await stage.run(["sh", "-c", command], { cwd, env: process.env });
    } else if (word === "USER") {
      const [uid = 0, gid = 0] = rest.split(":").map(Number);
      if (hasUsers) image.user = { uid, gid };
    } else if (word !== undefined) describe(image, word, rest);
  }
  return image;
}

function describe(image: ContainerImage, word: string, rest: string): void {
  const list = (): string[] => JSON.parse(rest.slice(rest.indexOf("["))) as string[];
  if (word === "ENTRYPOINT") image.entrypoint = list();
  else if (word === "CMD") image.command = list();
  else if (word === "HEALTHCHECK") image.healthCheck = list();
  else if (word === "STOPSIGNAL") image.stopSignal = rest as NodeJS.Signals;
  else if (word === "EXPOSE") image.ports = rest.split(" ");
  else if (word === "ENV") {
    for (const [, name = "", value = ""] of rest.matchAll(/(\w+)=(\S+)/g)) image.env[name] = value;
  } else if (word !== "FROM" && word !== "VOLUME") throw new Error(`${word} is not rehearsed`);
}

/** Copies a directory. All stages of the build share one root. */
function copy(words: string, { stage, context, to }: CopyPlaces): void {
  const [, fromStage, source] = /^(--from=\w+ )?(\S+) \.$/.exec(words) ?? [];
  if (source === undefined) throw new Error(`COPY ${words} is not rehearsed`);
  if (fromStage !== undefined) return cpSync(stage.path(source), to, { recursive: true });
  const rules = deployFile("Containerfile.dockerignore").split("\n").filter(Boolean);
  const filter = (absolute: string): boolean => {
    const path = `${relative(context, absolute)}/`;
    const isException = rules.some((rule) => `${rule}/`.startsWith(`!${path}`));
    return isException || !rules.some((rule) => path.startsWith(`${rule}/`));
  };
  cpSync(join(context, source), to, { recursive: true, filter });
}

interface CopyPlaces {
  readonly stage: StagingEnvironment;
  readonly context: string;
  readonly to: string;
}
