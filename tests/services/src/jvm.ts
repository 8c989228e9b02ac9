/** For JVMs that live for seconds: a simple collector, no optimizing compiler and no verification of classes. */
export const quickJvmArgs: readonly string[] = [
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
];
