// Vite loads the mutated sources anew for each test file, so they must not find the previous file's classes in the registry.
Reflect.deleteProperty(globalThis, Symbol.for('@sendonce/shared-state'));
