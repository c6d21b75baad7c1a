// SPDX-License-Identifier: Apache-2.0

/// Atomic, durable updates of small files. Exported to Varve's own modules only.
package io.varve.engine.file;
