#!/usr/bin/env node
import { runAsProcess } from '@sendonce/consumer/program';
import { run } from './run.ts';

await runAsProcess(run);
