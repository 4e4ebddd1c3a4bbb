package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A printed report spells out each remedy once, in the first answer that needs it. Later answers and
// the rows of the table refer to that answer. The JSON has the remedy of each scenario in full.

// withoutRepeats replaces the remedies that an earlier answer has by a reference to that answer.
func withoutRepeats(answers []answer) []answer {
	for i, a := range answers {
		for j, toDo := range a.ToDo {
			problem, remedy, _ := strings.Cut(toDo, ": ")
			if name, found := deploymentWith(answers[:i], remedy); found {
				a.ToDo[j] = problem + ": same remedy as for " + name
			} else if name, found := deploymentWith(answers[:i], deployment.SetPersistence); found {
				if same, _ := deploymentWith(answers[:i], problem+": "); same == name && strings.HasPrefix(problem, restartLoses) {
					problem = restartLoses + "the same as on " + name
				}
				a.ToDo[j] = problem + ": " + strings.Replace(remedy, deployment.SetPersistence, "turn on persistence as for "+name, 1)
			}
		}
	}
	return answers
}

// printedRows returns the rows, with a reference in place of each remedy that the headline has.
// where is the position of the headline: "above" or "below".
func (r *Report) printedRows(where string) []row {
	rows, answers := r.rows(), r.headline().Answers
	for i, s := range rows {
		if name, found := deploymentWith(answers, phrase.Printable(s.Remedy)); found {
			rows[i].Remedy = fmt.Sprintf("see %q %s", capitalize(name), where)
		}
	}
	return rows
}

// deploymentWith returns the deployment of the first answer that spells out the remedy.
func deploymentWith(answers []answer, remedy string) (name string, found bool) {
	for _, a := range answers {
		if remedy != "" && slices.ContainsFunc(a.ToDo, func(toDo string) bool { return strings.Contains(toDo, remedy) }) {
			return a.Deployment, true
		}
	}
	return "", false
}
