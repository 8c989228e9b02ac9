#!/usr/bin/env node
// The executable keeps its released path, which lock files and container commands name.
import { runAsProcess } from '../operations/command/process.ts';
import { run } from '../operations/command/run.ts';

await runAsProcess(run);
