// Runs behind the prelude in programs with `encodeItem` and `decodeValue`. An encoded item is JSON
// behind a mark, so `map` gets it as `encodeItem` has returned it.
(kit) => {
  const { parse } = JSON;
  const mark = '\x01encoded\n';
  const noBytes = new ArrayBuffer(0);
  /** The author's module, the seed of this call, and what is called in the place of its `map`. */
  let program;
  let seed;
  let mapper;

  /** The prelude reads the parameters, and checks and writes what `use` returns. */
  const through = (use, parameters) => {
    mapper = (_, given) => use(given);
    return kit.map('a title\na row', parameters, noBytes);
  };

  return {
    ...kit,
    connect: (module) => {
      program = module;
      if (typeof module.map !== 'function') return kit.connect(module);
      mapper = module.map;
      kit.connect({ ...module, map: (...given) => mapper(...given) });
    },
    seed: (buffer) => {
      seed = new Uint8Array(buffer);
    },
    encode: (text, parameters, buffer) => {
      if (text.startsWith(mark)) throw new Error('the item is already encoded');
      mapper = (item, given) => program.encodeItem(item, given, seed);
      const encoded = kit.map(text, parameters, buffer);
      if (encoded === '') throw new Error('encodeItem returned null');
      return mark + encoded;
    },
    map: (text, parameters, buffer) =>
      text.startsWith(mark)
        ? through((given) => program.map(parse(text.slice(mark.length)), given), parameters)
        : kit.map(text, parameters, buffer),
    decode: (value, parameters) =>
      through(
        (given) => program.decodeValue(value === '' ? null : parse(value), given, seed),
        parameters,
      ),
  };
};
