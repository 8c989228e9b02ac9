#!/usr/bin/env node
import { runAsProcess } from '../command-line/process.ts';
import { run } from './run.ts';

await runAsProcess(run);
