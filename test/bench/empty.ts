// Empty on purpose: it measures the start of zx.
export {}
