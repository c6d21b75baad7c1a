// SPDX-License-Identifier: Apache-2.0

/// The runs of backups and schedules, with the result of each VM.
package io.varve.api.run;
