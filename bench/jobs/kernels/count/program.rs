//! Counts the words of a text.
mod anwansi;

use std::collections::HashMap;

anwansi::program!(map, combine);

fn map(text: &str) -> HashMap<String, u64> {
    let mut counts = HashMap::new();
    for word in text.split(' ') {
        *counts.entry(word.to_string()).or_default() += 1;
    }
    counts
}

fn combine(mut a: HashMap<String, u64>, b: HashMap<String, u64>) -> HashMap<String, u64> {
    for (word, count) in b {
        *a.entry(word).or_default() += count;
    }
    a
}
