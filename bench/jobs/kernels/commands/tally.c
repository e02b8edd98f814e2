/* Prints how often each word of standard input occurs, as one JSON object. Plain C, for any system. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BUCKETS = 1 << 14 };
typedef struct Word { struct Word *next; long count; char text[]; } Word;
static Word *buckets[BUCKETS];

static void count(const char *text, size_t length) {
  unsigned hash = 0;
  for (size_t i = 0; i < length; i++) hash = hash * 31 + text[i];
  Word **at = &buckets[hash % BUCKETS];
  while (*at && strcmp((*at)->text, text) != 0) at = &(*at)->next;
  if (!*at) {
    if (!(*at = calloc(1, sizeof(Word) + length + 1))) exit(1);
    strcpy((*at)->text, text);
  }
  (*at)->count++;
}

int main(void) {
  static unsigned char piece[1 << 16];
  char word[64];
  size_t length = 0, got;
  do {
    got = fread(piece, 1, sizeof piece - 1, stdin);
    if (got == 0) piece[0] = ' ';
    for (size_t i = 0; i < (got ? got : 1); i++) {
      if (isalpha(piece[i])) {
        if (length < sizeof word - 1) word[length++] = piece[i] | 32;
      } else if (length) word[length] = 0, count(word, length), length = 0;
    }
  } while (got);
  const char *before = "";
  putchar('{');
  for (int i = 0; i < BUCKETS; i++)
    for (Word *one = buckets[i]; one; one = one->next, before = ",")
      printf("%s\"%s\":%ld", before, one->text, one->count);
  puts("}");
  return 0;
}
