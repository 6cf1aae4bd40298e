/** Requests to engine/auth, and its answers. */
import type { KeyRange } from "./key-range.ts";
import type { KeyUse } from "./key-use.ts";

/** A command as rules know it. */
export interface RequestedCommand {
  /** In small letters; with a second word it is "config|get". */
  readonly command: string;
  /** Without the @. */
  readonly categories: readonly string[];
  /** Rules that decide about it, too, as they are written: "+@admin" and not "-@admin". */
  readonly rules?: readonly string[];
  /**
   * Categories of other commands that together do the same. Where no rule but one for @all is about
   * the command, the rules for these decide.
   */
  readonly amountsTo?: readonly (readonly string[])[];
  /** A rule for the command as a whole says nothing about this second word. */
  readonly needsOwnRule?: boolean;
}

/**
 * A request to check. One set of rules must allow all of it: the user's own, or a selector. Text is
 * binary: a character is a byte.
 */
export interface AccessRequest extends RequestedCommand {
  /** For rules such as "+select|0". Absent: the first key of `uses`. */
  readonly firstArgument?: string | undefined;
  /** The command that this is a form of, which must be allowed, too. */
  readonly formOf?: RequestedCommand;
  /** Others that it does the work of: rules that deny one of them by name deny it. */
  readonly includes?: readonly RequestedCommand[];
  /** It names no topic and changes all. */
  readonly changesAllTopics?: boolean;
  readonly keys: readonly string[];
  /** Key patterns also apply to topics; only error messages distinguish them. */
  readonly keysAreTopics?: boolean;
  /** Whether the keys and ranges are read, and whether they are changed. */
  readonly reads: boolean;
  readonly writes: boolean;
  /** More keys, each with what is done with it. */
  readonly uses?: readonly KeyUse[];
  readonly ranges?: readonly KeyRange[];
  readonly channels: readonly string[];
  /** The channels are patterns. */
  readonly arePatterns: boolean;
  /** Full names of the namespaces that it would concern. */
  readonly namespaces: readonly string[];
  /** More of them, which are looked up only when all others are allowed. */
  readonly below?: Iterable<string>;
  /** A namespace that is listed: only what is allowed below it is shown. */
  readonly listed?: string;
  /** It concerns all namespaces: the name of what does the same to one. */
  readonly inOne?: string;
}

/** The request for a command that uses no key, channel or namespace. */
export function commandRequest(command: string, categories: readonly string[]): AccessRequest {
  const nothing = { keys: [], channels: [], arePatterns: false, namespaces: [] };
  return { command, categories, reads: false, writes: false, ...nothing };
}

/** Why something may not be done, and which command, key, channel or namespace is the reason. */
export interface Denial {
  readonly reason: "command" | "key" | "channel" | "namespace";
  readonly object: string;
  /** What would be allowed. */
  readonly hint?: string;
}

/** What an error message calls the object of a denial of this request. */
export function deniedKind({ reason }: Denial, request: AccessRequest): Denial["reason"] | "topic" {
  return reason === "key" && request.keysAreTopics === true ? "topic" : reason;
}
