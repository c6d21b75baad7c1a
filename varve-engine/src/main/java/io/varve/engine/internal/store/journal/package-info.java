// SPDX-License-Identifier: Apache-2.0

/// Operations that may be interrupted at any moment. Each journals its intent first; recovery
/// inspects the files, and completes it or rolls it back (ADR 7).
package io.varve.engine.internal.store.journal;
