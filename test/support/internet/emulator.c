// Carries IP packets between network namespaces, with delays and rate limits. Many kernels lack netem.
//
// Each argument is the path of a namespace. Namespace I has the TUN device "wan" and the address
// 192.0.2.(I+1). A packet passes three queues: the sender's uplink, the path, and the receiver's downlink.
//
// Commands arrive on standard input, and the program exits when that closes:
//   rate HOST BITS_PER_SECOND
//   path FROM TO DELAY_SECONDS LOSS_PROBABILITY
//   count HOST
// Each is answered with one line: the bytes that HOST or FROM has sent and received so far.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <math.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

enum { hosts_max = 8, mtu = 1500, destination_offset = 16, burst_max = 128 };
// Like a router, a line drops packets when its buffer is full. The larger of the two sizes applies.
static const double buffer_seconds = 0.15, buffer_bits = 20 * 8 * mtu;

struct packet {
  STAILQ_ENTRY(packet) next;
  double due; // When it leaves its current queue.
  int size;
  unsigned char bytes[mtu];
};
STAILQ_HEAD(queue, packet);
struct line { struct queue queue; double free_at; };
struct path { struct queue queue; double delay, loss; };

static struct host {
  int device;
  double rate;
  long long sent, received;
  struct line up, down;
  struct path paths[hosts_max];
} hosts[hosts_max];
static int host_count;
static double now, wake_at;

static int open_device(const char *namespace) {
  if (setns(open(namespace, O_RDONLY), CLONE_NEWNET) < 0) err(1, "%s", namespace);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  struct ifreq request = {.ifr_name = "wan", .ifr_flags = IFF_TUN | IFF_NO_PI};
  if (ioctl(device, TUNSETIFF, &request) < 0) err(1, "the TUN device of %s", namespace);
  return device;
}

// The receiving host, or -1 if the packet is not for one of them.
static int receiver_of(const struct packet *packet) {
  const unsigned char *to = packet->bytes + destination_offset;
  int is_ours = packet->bytes[0] >> 4 == 4 && to[0] == 192 && to[1] == 0 && to[2] == 2;
  return is_ours && to[3] <= host_count ? to[3] - 1 : -1;
}

static void enter_line(struct line *line, double rate, struct packet *packet) {
  if (line->free_at - packet->due > fmax(buffer_seconds, buffer_bits / rate)) {
    free(packet);
    return;
  }
  line->free_at = packet->due = fmax(line->free_at, packet->due) + 8 * packet->size / rate;
  STAILQ_INSERT_TAIL(&line->queue, packet, next);
}

// Removes the first packet if it is due. Otherwise, notes when it will be.
static struct packet *take_due(struct queue *queue) {
  struct packet *packet = STAILQ_FIRST(queue);
  if (packet == NULL) return NULL;
  if (packet->due > now) {
    wake_at = fmin(wake_at, packet->due);
    return NULL;
  }
  STAILQ_REMOVE_HEAD(queue, next);
  return packet;
}

static void send_packets(struct host *host) {
  struct packet incoming = {.due = now}, *packet;
  for (int left = burst_max; left > 0; left--) {
    if ((incoming.size = read(host->device, incoming.bytes, mtu)) <= 0) break;
    if (receiver_of(&incoming) < 0) continue;
    if ((packet = malloc(sizeof *packet)) == NULL) err(1, "a packet");
    *packet = incoming;
    enter_line(&host->up, host->rate, packet);
  }
  while ((packet = take_due(&host->up.queue))) {
    struct path *path = &host->paths[receiver_of(packet)];
    host->sent += packet->size;
    packet->due += path->delay;
    if (drand48() < path->loss) free(packet);
    else STAILQ_INSERT_TAIL(&path->queue, packet, next);
  }
}

static void deliver_packets(int to) {
  struct host *host = &hosts[to];
  struct packet *packet;
  for (int from = 0; from < host_count; from++)
    while ((packet = take_due(&hosts[from].paths[to].queue)))
      enter_line(&host->down, host->rate, packet);
  while ((packet = take_due(&host->down.queue))) {
    if (write(host->device, packet->bytes, packet->size) > 0) host->received += packet->size;
    free(packet);
  }
}

static void run_command(void) {
  char text[128], name[8];
  unsigned index;
  double values[3];
  if (fgets(text, sizeof text, stdin) == NULL) exit(0);
  int count = sscanf(text, "%7s %u %lf %lf %lf", name, &index, values, values + 1, values + 2);
  if (count < 2 || index >= (unsigned)host_count) errx(1, "no such host: %s", text);
  struct host *host = &hosts[index];
  if (!strcmp(name, "rate") && count == 3) host->rate = values[0];
  else if (!strcmp(name, "path") && count == 5 && values[0] >= 0 && values[0] < host_count) {
    host->paths[(int)values[0]].delay = values[1];
    host->paths[(int)values[0]].loss = values[2];
  } else if (strcmp(name, "count")) errx(1, "invalid command: %s", text);
  dprintf(STDOUT_FILENO, "%lld %lld\n", host->sent, host->received);
}

int main(int argc, char **argv) {
  struct pollfd inputs[1 + hosts_max] = {{.fd = STDIN_FILENO, .events = POLLIN}};
  if ((host_count = argc - 1) > hosts_max) errx(1, "more than %d hosts", hosts_max);
  setbuf(stdin, NULL); // poll would not see a buffered command.
  srand48(1); // Without a seed, the first value is almost zero, which would drop the first packet.
  for (int index = 0; index < host_count; index++) {
    struct host *host = &hosts[index];
    host->device = open_device(argv[1 + index]);
    host->rate = INFINITY;
    STAILQ_INIT(&host->up.queue);
    STAILQ_INIT(&host->down.queue);
    for (int to = 0; to < host_count; to++) STAILQ_INIT(&host->paths[to].queue);
    inputs[1 + index] = (struct pollfd){.fd = host->device, .events = POLLIN};
  }
  for (;;) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    now = time.tv_sec + time.tv_nsec * 1e-9;
    wake_at = now + 1;
    for (int index = 0; index < host_count; index++) send_packets(&hosts[index]);
    for (int index = 0; index < host_count; index++) deliver_packets(index);
    if (poll(inputs, 1 + host_count, ceil(1000 * (wake_at - now))) > 0 && inputs[0].revents)
      run_command();
  }
}
