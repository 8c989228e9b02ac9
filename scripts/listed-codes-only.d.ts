/** With this declaration, only the codes in foundation's `codes/codes.ts` compile. No such variable exists at run time. */
declare var sendonceListedCodesOnly: true;
