/** Echo the parent's messages: the baseline for a round trip to a child process. */
process.on('message', (message) => process.send?.(message));
process.on('disconnect', () => process.exit(0));
