/** Validates the arguments of open(). */
import type { ListenOptions } from "./listen-options.ts";
import type { OpenOptions } from "./open.ts";
import { defaultEngineSettings, fsyncModes } from "../common/settings.ts";
import type { EngineSettings } from "../common/settings.ts";
import {
  anyValue,
  checkShape,
  objectWithFields,
  functionShape,
  object,
  oneOf,
  optional,
  orNull,
  text,
} from "../common/shape.ts";
import type { FieldShapes, Shape } from "../common/shape.ts";

const amount: Shape = {
  expected: "an integer, 0 or more",
  accepts: (value) => Number.isSafeInteger(value) && Number(value) >= 0,
};
const others = { nodeId: optional(text), fsyncMode: optional(oneOf(fsyncModes)) };
const names = Object.keys(defaultEngineSettings);
/** All settings except those in `others` are non-negative integers. */
const settingShapes = Object.fromEntries(names.map((name) => [name, optional(amount)]));
const settings = objectWithFields<EngineSettings>({
  ...(settingShapes as FieldShapes<EngineSettings>),
  ...others,
});

const address = optional({ ...text, expected: '"host:port", or ":port" for loopback' });
const listen = objectWithFields<ListenOptions>({
  http: address,
  grpc: address,
  resp: address,
  mongo: address,
  // Accept any value here, so that no error message shows the password. configFromListenOptions()
  // checks it.
  password: anyValue,
  insecure: optional({ expected: "true or false", accepts: (value) => typeof value === "boolean" }),
});

const options = optional(
  objectWithFields<OpenOptions>({
    listen: optional(listen),
    settings: orNull(settings),
    metrics: orNull(object),
    warn: orNull(functionShape),
    info: orNull(functionShape),
    sendPoints: orNull(functionShape),
    clock: orNull(oneOf(["real", "simulated"])),
  }),
);

export function checkOpenArguments(path: unknown, given: unknown): void {
  checkShape(text, path, "open() path");
  checkShape(options, given, "open() options");
}
