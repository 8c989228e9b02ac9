/** With this declaration, only the codes in kafka-protocol's `common/codes/codes.ts` compile. No such variable exists at run time. */
declare var sendonceListedCodesOnly: true;
