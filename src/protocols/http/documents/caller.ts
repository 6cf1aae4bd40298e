/** The user and the namespace of a request. */
import type { Account } from "../../../engine/auth/user-store.ts";

export interface Caller {
  /** The user's account. If undefined, the request has all permissions. */
  readonly account: Account | undefined;
  readonly namespace: string;
}
