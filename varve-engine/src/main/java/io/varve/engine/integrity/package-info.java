// SPDX-License-Identifier: Apache-2.0

/// Block checksums of frozen layers: computing, verifying and repairing. Not public API.
package io.varve.engine.integrity;
