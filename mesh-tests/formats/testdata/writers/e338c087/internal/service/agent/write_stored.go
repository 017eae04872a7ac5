package agent

// IncidentsName is the file in the agent's folder that has its incidents.
const IncidentsName = incidentsName
