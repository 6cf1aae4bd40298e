/**
 * The database in which a server records its own figures. Lists of databases leave it out: programs
 * that go through them, to copy or drop all, did not make it.
 */
export const serverDatabase = "_server";
