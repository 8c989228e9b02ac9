export interface PaymentRequest {
  /** The client's, the same when it repeats the request. */
  readonly key: string;
  readonly method: 'card' | 'transfer';
  readonly account: string;
  readonly amount: number;
  /** The ledger dead-letters it after the charge, until an operator has approved it. */
  readonly needsApproval: boolean;
}

export interface Payment extends PaymentRequest {
  readonly id: string;
}

export const topics = ['payments', 'receipts'] as const;
export const deadLetterTopic = 'payments.failed';
export const notApproved = 'The payment has not been approved.';
