export * from "kafkajs-original";
export { }
