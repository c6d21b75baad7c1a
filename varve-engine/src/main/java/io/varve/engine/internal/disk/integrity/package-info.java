// SPDX-License-Identifier: Apache-2.0

/// Block checksums of frozen layers (docs/format/checksums.md, ADR 50).
///
/// A checksum describes a guest block as a layer shows it, including what shows through from its
/// backing layers. Merges do not change that, so they never write checksums.
package io.varve.engine.internal.disk.integrity;
