/** Declares the credentials with which a client logs in to a server. */
/** A user name and password. Without a password, the client does not authenticate. */
export interface Credentials {
  /** The user to authenticate as. Default: "default". */
  readonly username?: string;
  readonly password?: string;
}
