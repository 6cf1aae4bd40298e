/**
 * The database in which a server records its own statistics. Database listings omit it, because
 * programs that copy or drop all listed databases did not create it.
 */
export const serverStatsDatabaseName = "_server";
