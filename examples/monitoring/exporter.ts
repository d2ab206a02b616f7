/**
 * Serves the metrics of quorate to Prometheus, at `/metrics` on port 9464. Load it before your
 * service: `node --import ./exporter.ts server.mjs`. `OTEL_EXPORTER_PROMETHEUS_PORT` and
 * `OTEL_EXPORTER_PROMETHEUS_HOST` change where it listens.
 */
import { metrics } from '@opentelemetry/api';
import { PrometheusExporter } from '@opentelemetry/exporter-prometheus';
import { MeterProvider } from '@opentelemetry/sdk-metrics';

const readers = [new PrometheusExporter()];
metrics.setGlobalMeterProvider(new MeterProvider({ readers }));
