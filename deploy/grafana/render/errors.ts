/** Describes a thrown value and its causes in one line. */
export function describeError(error: unknown): string {
  const message = (error instanceof Error ? error.message : String(error)).split('\n')[0];
  return error instanceof Error && error.cause ? `${message}: ${describeError(error.cause)}` : message;
}
