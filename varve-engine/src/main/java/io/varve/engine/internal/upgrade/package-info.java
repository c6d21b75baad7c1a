// SPDX-License-Identifier: Apache-2.0

/// Converts the schedule files of earlier releases. No other code reads them.
package io.varve.engine.internal.upgrade;
