import { testEvery } from "../sweep.ts";

testEvery(1, /^library /);
