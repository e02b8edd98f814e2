//! Add the whole numbers of a text, one a line; other lines are counted as skipped.
//!
//! Change three functions to make a program of your own: `map` makes a value of an item of the
//! input, which is some whole lines; `combine` makes one value of two; `render` shows the last one.
//! Values have ordinary types: integers, `String`, `Vec`, `HashMap`, tuples, and structs in `data!`.
//! Combine must not mind order or bracket: `anwansi program check` looks for a counterexample.
mod anwansi;

anwansi::program!(map, combine, render);

anwansi::data! {
    struct Sum {
        total: u64,
        skipped: u64,
    }
}

fn map(text: &str) -> Sum {
    let (mut total, mut skipped) = (0, 0);
    for line in text.lines() {
        match line.parse::<u64>() {
            Ok(number) => total += number,
            Err(_) => skipped += 1,
        }
    }
    Sum { total, skipped }
}

fn combine(a: Sum, b: Sum) -> Sum {
    Sum {
        total: a.total + b.total,
        skipped: a.skipped + b.skipped,
    }
}

fn render(sum: Sum) -> String {
    format!("{} skipped {}", sum.total, sum.skipped)
}
