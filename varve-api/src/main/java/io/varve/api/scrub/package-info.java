// SPDX-License-Identifier: Apache-2.0

/// Checksums of frozen layers: scrubbing, repair and their schedule.
package io.varve.api.scrub;
