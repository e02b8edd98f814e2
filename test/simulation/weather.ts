/** Describes how unreliable a simulated network is. */

/** Percentages are per message. Each kind of fault can be turned off separately. */
export type Weather = {
  readonly lossPercent: number;
  readonly duplicatePercent: number;
  readonly delayMinMs: number;
  readonly delaySpreadMs: number;
  /** The percentage of messages with a very long delay, and the maximum of that delay. */
  readonly tailPercent: number;
  readonly tailMs: number;
};

const still: Weather = {
  lossPercent: 0,
  duplicatePercent: 0,
  delayMinMs: 5,
  delaySpreadMs: 10,
  tailPercent: 0,
  tailMs: 0,
};

/**
 * Named network conditions. A spread of delays also reorders messages, because each has its own delay.
 */
export const weathers = {
  calm: still,
  delayed: { ...still, delayMinMs: 60, delaySpreadMs: 60 },
  lossy: { ...still, lossPercent: 20 },
  doubled: { ...still, duplicatePercent: 50, tailPercent: 10, tailMs: 2_000 },
  shuffled: { ...still, delaySpreadMs: 200, tailPercent: 3, tailMs: 4_000 },
  stormy: {
    lossPercent: 20,
    duplicatePercent: 20,
    delayMinMs: 5,
    delaySpreadMs: 120,
    tailPercent: 3,
    tailMs: 3_000,
  },
} as const satisfies Readonly<Record<string, Weather>>;

export type WeatherName = keyof typeof weathers;
