/** The credentials for a server. */
/** Without a password the client does not authenticate. */
export interface Credentials {
  /** The user to authenticate as. Default: "default". */
  readonly username?: string;
  readonly password?: string;
}
