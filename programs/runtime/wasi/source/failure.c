/* What the submitter is told of a failure: its reason, and the command's standard error. */
#include "shim.h"

/* A host shows 1,024 bytes. A panic tells its cause first, a log last: both ends are kept. */
enum { MESSAGE_MAX = 1024, HEAD = 500, TAIL = 300, QUOTED_MAX = 60 };

u8 lacksMemory;
static u8 message[MESSAGE_MAX], head[HEAD], tail[TAIL];
static u32 messageLength;
static u64 errorLength;

void keepError(Bytes text) {
  for (u32 i = 0; i < text.length; i++, errorLength++) {
    if (errorLength < HEAD) head[errorLength] = text.at[i];
    else tail[(errorLength - HEAD) % TAIL] = text.at[i];
  }
}

void say(Bytes text) {
  for (u32 i = 0; i < text.length && messageLength < MESSAGE_MAX; i++)
    message[messageLength++] = text.at[i];
}

void sayNumber(u32 number) {
  if (number >= 10) sayNumber(number / 10);
  u8 digit = '0' + number % 10;
  say((Bytes){&digit, 1, 0});
}

void sayQuoted(Bytes text) {
  say(TEXT("`"));
  say((Bytes){text.at, text.length < QUOTED_MAX ? text.length : QUOTED_MAX, 0});
  say(text.length > QUOTED_MAX ? TEXT("...`") : TEXT("`"));
}

void fail(Bytes text) {
  say(text);
  __builtin_trap();
}

void failTooLarge(void) { fail(TEXT("the output has more than the 16 MiB that a result may have")); }

EXPORT(u64, explain_trap)(void) {
  if (lacksMemory) {
    if (messageLength) say(TEXT("; "));
    say(TEXT("the memory was full"));
  }
  if (errorLength) {
    if (messageLength) say(TEXT("; "));
    say(TEXT("standard error: "));
    say((Bytes){head, errorLength < HEAD ? errorLength : HEAD, 0});
  }
  if (errorLength > HEAD) {
    u32 next = (errorLength - HEAD) % TAIL;
    if (errorLength > HEAD + TAIL) say(TEXT(" ... "));
    if (errorLength >= HEAD + TAIL) say(span(tail + next, tail + TAIL));
    say(span(tail, tail + next));
  }
  return result((Bytes){message, messageLength, 0});
}
