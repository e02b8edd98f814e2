/** People are processes too: a greeting is a handshake, and a rumour spreads by gossip. */
import { explore, type Scenario } from 'anwansi/simulate';

/** Ann waves, Bob waves back, Ann nods: the three messages that open a TCP connection. */
export const handshake = ({ repeats }: { repeats: boolean }): Scenario => ({
  setup(world) {
    // Outside of the hosts, so a crash (a moment of distraction) does not erase it.
    const knows = { annWasSeen: false, bobSaw: false, bobWasSeen: false };
    world.host('ann', (ann) => {
      const wave = () => knows.annWasSeen || ann.send('bob', 'wave');
      wave();
      if (repeats) ann.every(1_000, wave);
      ann.on('wave back', () => {
        knows.annWasSeen = true;
        ann.send('bob', 'nod');
      });
    });
    world.host('bob', (bob) => {
      const waveBack = () => knows.bobSaw && !knows.bobWasSeen && bob.send('ann', 'wave back');
      if (repeats) bob.every(1_000, waveBack);
      bob.on('wave', () => {
        knows.bobSaw = true;
        waveBack();
      });
      bob.on('nod', () => (knows.bobWasSeen = true));
    });
    world.always(
      'nobody is wrong about being seen',
      () => knows.bobSaw >= knows.annWasSeen && knows.annWasSeen >= knows.bobWasSeen,
    );
    world.eventually('both know that they were seen', () => knows.annWasSeen && knows.bobWasSeen);
  },
});

/** Whoever knows the rumour tells it: to the next in a circle once, or to somebody at random again and again. */
export const gossip = ({ repeats }: { repeats: boolean }): Scenario => ({
  setup(world) {
    const people = ['ann', 'bob', 'cat', 'dan', 'eve', 'fay', 'gus', 'hal'];
    const told = new Set<string>();
    for (const [at, name] of people.entries())
      world.host(name, (person) => {
        const tell = (to: number) => person.send(people[to % people.length]!, 'rumour');
        const hear = () => {
          if (!repeats && !told.has(name)) tell(at + 1);
          told.add(name);
        };
        person.on('rumour', hear);
        if (at === 0) hear();
        if (repeats) person.every(500, () => told.has(name) && tell(world.random(people.length)));
      });
    world.eventually('everybody has heard it', () => told.size === people.length);
  },
});

if (import.meta.main)
  for (const example of [handshake, gossip])
    for (const repeats of [false, true]) {
      const found = await explore(example({ repeats }));
      console.log(
        `${example.name}, ${repeats ? 'repeated' : 'once'}: ${found?.report ?? 'no violation'}\n`,
      );
    }
