/** Says that something could not be read. The cause is meant for developers, so it is folded. */
export function ReadProblem({ cause, children }: { cause?: Error | null; children: string }) {
  return (
    cause && (
      <div className="notice" role="alert">
        {children} If this continues, check your connection and your device’s clock.
        <details>{cause.message}</details>
      </div>
    )
  );
}
