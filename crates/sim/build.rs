//! Exports the replacements for the C functions that `getrandom` and `rustix` look up at run time.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    for function in ["getrandom", "preadv64v2"] {
        println!("cargo::rustc-link-arg-bins=-Wl,--export-dynamic-symbol={function}");
    }
}
