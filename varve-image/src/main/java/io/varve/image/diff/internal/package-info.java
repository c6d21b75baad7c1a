// SPDX-License-Identifier: Apache-2.0

/// Differences between two states of a disk. They are computed from the indexes, sent as a stream,
/// and verified with a content digest. The stream is specified in `docs/format/diff-stream.md`.
package io.varve.image.diff.internal;
