/** The input and output types of a permission check. */
import type { KeyRange } from "./key-range.ts";
import type { RequestedKeyAccess } from "./key-use.ts";

/** Describes a command in the terms that ACL rules match against. */
export interface RequestedCommand {
  /** The command name in lower case. A subcommand is written as "config|get". */
  readonly command: string;
  /** The command's ACL categories, without the "@". */
  readonly categories: readonly string[];
  /**
   * Additional rules that apply to this command. They match literally: "+@admin" does not match
   * "-@admin".
   */
  readonly rules?: readonly string[];
  /**
   * The ACL categories of the commands that, combined, do the same as this command (one list per
   * command). If no rule but @all matches this command, the rules for these categories decide
   * whether it is allowed.
   */
  readonly amountsTo?: readonly (readonly string[])[];
  /** If true, a rule for the parent command does not apply to this subcommand. */
  readonly needsOwnRule?: boolean;
}

/**
 * A request whose permissions are to be checked. A single rule set (the user's root rules or one
 * selector) must allow the whole request. Strings are binary: one character per byte.
 */
export interface AccessRequest extends RequestedCommand {
  /** The argument that rules such as "+select|0" match. Defaults to the first key of `uses`. */
  readonly firstArgument?: string | undefined;
  /** The base command of which this command is a variant. Both must be allowed. */
  readonly formOf?: RequestedCommand;
  /**
   * Other commands whose work this request performs. A rule that denies one of them by name also
   * denies the request.
   */
  readonly includes?: readonly RequestedCommand[];
  /** True if the request names no topic but modifies all topics. */
  readonly changesAllTopics?: boolean;
  readonly keys: readonly string[];
  /**
   * True if `keys` holds topic names. Key patterns apply to both, so this only affects error
   * messages.
   */
  readonly keysAreTopics?: boolean;
  /** Whether the request reads, and whether it writes, `keys` and `ranges`. */
  readonly reads: boolean;
  readonly writes: boolean;
  /** Additional keys, each with its own access mode. */
  readonly uses?: readonly RequestedKeyAccess[];
  readonly ranges?: readonly KeyRange[];
  readonly channels: readonly string[];
  /** True if `channels` contains patterns rather than channel names. */
  readonly arePatterns: boolean;
  /** The full names of the namespaces that the request accesses. */
  readonly namespaces: readonly string[];
  /**
   * The affected descendants of `namespaces`. They are looked up only if all `namespaces` are
   * allowed, and no pattern allows all that can be below them.
   */
  readonly below?: Iterable<string>;
  /** The namespace whose children the request lists. Only permitted children are returned. */
  readonly listed?: string;
  /**
   * Set if the request affects all namespaces. The value names the equivalent command for a single
   * namespace, which the error message suggests, or is empty.
   */
  readonly inOne?: string;
}

/** Builds the request for a command that uses no key, channel or namespace. */
export function commandAccessRequest(
  command: string,
  categories: readonly string[],
): AccessRequest {
  const nothing = { keys: [], channels: [], arePatterns: false, namespaces: [] };
  return { command, categories, reads: false, writes: false, ...nothing };
}

/** The reason a request was denied: the command, key, channel or namespace that is not allowed. */
export interface AccessDenial {
  readonly reason: "command" | "key" | "channel" | "namespace";
  readonly object: string;
  /** A suggestion for the error message, describing a request that would be allowed. */
  readonly hint?: string;
}

/** Returns the word that an error message uses for the denied object, such as "key" or "topic". */
export function deniedResourceKind(
  { reason }: AccessDenial,
  request: AccessRequest,
): AccessDenial["reason"] | "topic" {
  return reason === "key" && request.keysAreTopics === true ? "topic" : reason;
}
