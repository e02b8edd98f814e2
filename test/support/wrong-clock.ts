/** Node options that shift the time of day. As with a wrong system clock, timers are not affected. */
export function wrongClock(aheadMs: number): string[] {
  const source = `
    const { now } = Date;
    Date.now = () => now() + ${aheadMs};
    globalThis.Date = new Proxy(Date, {
      construct: (real, given, target) =>
        Reflect.construct(real, given.length > 0 ? given : [real.now()], target),
    });`;
  return ['--import', `data:text/javascript,${encodeURIComponent(source)}`];
}
